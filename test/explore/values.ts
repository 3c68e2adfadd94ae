/**
 * Gives equal values the same number. It knows no field by name, so a new field of the core cannot be left out of a state. Stored
 * values share their equal parts, and must not be changed.
 */
export class Values {
  readonly #values: unknown[] = [];
  readonly #ofAtom = new Map<unknown, number>();
  readonly #ofParts = new Map<string, number>();

  at<T>(id: number): T {
    return this.#values[id] as T;
  }

  idOf(value: unknown): number {
    if (isAtom(value)) return this.#ofAtom.get(value) ?? this.#add(this.#ofAtom, value, value);
    const key = this.#keyOf(value as object);
    return this.#ofParts.get(key) ?? this.#add(this.#ofParts, key, this.#shared(value as object, key));
  }

  #add<K>(index: Map<K, number>, key: K, value: unknown): number {
    index.set(key, this.#values.length);
    return this.#values.push(value) - 1;
  }

  /** The kind of the value, and the numbers of its parts. The order of a map does not count. */
  #keyOf(value: object): string {
    if (value instanceof Uint8Array) return ["bytes", ...value].join();
    if (value instanceof Map) return ["map", ...[...value].map((pair) => this.idOf(pair)).sort()].join();
    if (Array.isArray(value)) return ["list", ...value.map((part) => this.idOf(part))].join();
    if (Symbol.iterator in value) throw new TypeError(`a state cannot contain a ${value.constructor.name}`);
    return [this.idOf(Object.keys(value).join()), ...Object.values(value).map((part) => this.idOf(part))].join();
  }

  #shared(value: object, key: string): object {
    if (value instanceof Uint8Array) return value;
    const parts = key
      .split(",")
      .slice(1)
      .map((id) => this.at(Number(id)));
    if (value instanceof Map) return new Map(parts as [unknown, unknown][]);
    if (Array.isArray(value)) return parts;
    let at = 0;
    return withFields(value, () => parts[at++]);
  }
}

/** Functions and frozen objects are compared by identity. */
function isAtom(value: unknown): boolean {
  return typeof value !== "object" || Object.isFrozen(value);
}

function withFields(value: object, replace: (part: unknown) => unknown): object {
  const result: Record<string, unknown> = { ...value };
  for (const name in result) result[name] = replace(result[name]);
  return result;
}

/** Returns a copy that may be changed. */
export function copyOf<T>(value: T): T {
  if (isAtom(value) || value instanceof Uint8Array) return value;
  if (value instanceof Map) return new Map(copyOf([...value])) as T;
  return (Array.isArray(value) ? value.map(copyOf) : withFields(value as object, copyOf)) as T;
}
