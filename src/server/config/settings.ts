import { boolOf, ConfigError, FlagValueError } from "./flag-values.ts";
import { kindOf } from "./known-flags.ts";
import { flagsOfGates, renamedFlags } from "./old-flags.ts";

/** The value of a flag that the user has set. */
export interface Setting {
  readonly value: string;
  /** The name that the user wrote, which can be a former one. */
  readonly name: string;
  /** How messages name the setting if it is not from the command line: ETCD_NAME, or name in FILE. */
  readonly source?: string;
}

/** By the name of the flag. */
export type Settings = ReadonlyMap<string, Setting>;

/** Something that the user has written, and that has no effect. */
export interface Ignored {
  /** Its name, after the names of the sections that contain it. A variable has no ETCD_ here. */
  readonly path: readonly string[];
  readonly value: string;
  /** How messages name it. */
  readonly label: string;
  readonly why: string;
}

/** The `why` of a setting without a value. */
export const EMPTY = "it is empty";

/** What the readers of settings notice. */
export interface Notes {
  readonly warnings: string[];
  readonly ignored: Ignored[];
}

/** In etcd, an empty token is a token, and empty origins are an error. */
const HAS_EMPTY_VALUE: ReadonlySet<string> = new Set(["initial-cluster-token", "cors"]);

/** An empty value, such as --initial-cluster=, stands for the default. Numbers, durations and booleans need a value. */
function isDefault(name: string, { value }: Setting): boolean {
  const kind = kindOf(name);
  return value === "" && (kind === "text" || kind === "urls") && !HAS_EMPTY_VALUE.has(name);
}

/**
 * Replaces former names by the present ones. Former flags that are feature gates now become part of --feature-gates. As
 * in etcd, it is an error to set both.
 */
export function withPresentNames(given: Settings): Settings {
  const settings = new Map<string, Setting>();
  for (const [name, setting] of given) {
    if (flagsOfGates.has(name) || isDefault(name, setting)) continue;
    const present = renamedFlags.get(name) ?? name;
    const other = settings.get(present);
    if (other !== undefined) {
      throw new ConfigError(`cannot set ${labelOf(other)} and ${labelOf(setting)} at the same time: use --${present}`);
    }
    settings.set(present, setting);
  }
  for (const [name, gate] of flagsOfGates) {
    const setting = given.get(name);
    if (setting !== undefined) settings.set("feature-gates", withGate(settings.get("feature-gates"), gate, setting));
  }
  return settings;
}

function withGate(gates: Setting | undefined, gate: string, setting: Setting): Setting {
  const isOn = boolOf(setting.value);
  if (isOn === undefined)
    throw valueError(new FlagValueError(setting.name, setting.value, "not true or false"), setting);
  if (gates?.value.split(",").some((pair) => pair.trim().startsWith(`${gate}=`))) {
    throw new ConfigError(`cannot set ${labelOf(setting)} and the feature gate ${gate} at the same time: use the gate`);
  }
  const value = [...(gates === undefined || gates.value === "" ? [] : [gates.value]), `${gate}=${isOn}`].join();
  return { ...(gates ?? setting), value };
}

export function labelOf({ name, source }: Setting): string {
  return source ?? `--${name}`;
}

/** Returns the error for a wrong value with the name that the user wrote. */
export function valueError({ value, why }: FlagValueError, setting: Setting): ConfigError {
  const { name, source } = setting;
  if (source === undefined) return new FlagValueError(name, value, why);
  return new ConfigError(`invalid value "${value}" for ${source}: ${why}`);
}
