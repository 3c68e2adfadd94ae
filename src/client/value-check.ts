import { isThenable } from "./async-callbacks.ts";

/** A schema of any library that implements Standard Schema, such as zod or valibot. */
export interface Schema<Value> {
  readonly "~standard": {
    readonly version: 1;
    readonly validate: (value: unknown) => Verdict<unknown> | Promise<Verdict<unknown>>;
    readonly types?: { readonly output: Value } | undefined;
  };
}

type Verdict<Value> = { readonly value: Value; readonly issues?: undefined } | { readonly issues: readonly Issue[] };

interface Issue {
  readonly message: string;
  readonly path?: readonly (PropertyKey | { readonly key: PropertyKey })[] | undefined;
}

/** A synchronous schema, or a function that returns the value or throws. */
export type ValueCheck<Value> = Schema<Value> | ((parsed: unknown) => Value);

export function checkFunctionOf<Value>(check: ValueCheck<Value>): (parsed: unknown) => Value {
  // The schemas of some libraries are also functions.
  if ("~standard" in Object(check)) return (parsed) => validated(check as Schema<Value>, parsed);
  if (typeof check === "function") return check;
  throw new TypeError("the check of a codec must be a function or a Standard Schema");
}

function validated<Value>(schema: Schema<Value>, parsed: unknown): Value {
  const verdict = schema["~standard"].validate(parsed);
  if (isThenable(verdict)) {
    // The error below replaces the verdict. An unhandled rejection would end the program.
    verdict.then(undefined, () => undefined);
    // zod also returns a promise if a synchronous refinement throws.
    throw new TypeError(
      "the schema is asynchronous, or one of its functions has thrown. A codec needs a schema that answers at once",
    );
  }
  if (verdict.issues) throw new TypeError(verdict.issues.map(issueText).join("; "), { cause: verdict.issues });
  return verdict.value as Value;
}

function issueText({ message, path = [] }: Issue): string {
  const names = Array.from(path, (step) => String(typeof step === "object" ? step.key : step));
  return names.length === 0 ? message : `${names.join(".")}: ${message}`;
}
