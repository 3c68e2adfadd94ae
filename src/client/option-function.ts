/** Calls the functions that a program has passed as `user` and `tls`. Their results are secret, so no error quotes them. */
import { abortable } from "../platform/abortable.ts";
import { clearTimeout, setTimeout } from "../platform/timers.ts";
import { inBackground } from "./background.ts";
import { RequestError } from "./request-error.ts";

type OptionName = "user" | "tls";

/** Half the default timeout, so that a request can ask again. */
const LIMIT_MS = 5_000;

export function functionError(option: OptionName, problem: string): RequestError {
  return new RequestError("Unauthenticated", `the function \`${option}\` of connect() ${problem}`);
}

/** Also finds the error inside the message of a failed connection. */
export const isFunctionError = (option: OptionName, { message }: Error): boolean =>
  message.includes(`the function \`${option}\` of connect() `);

/** Rejects with a RequestError if the function fails or hangs. The wait keeps the program running only if `closed` can end it. */
export async function resultOf(option: OptionName, given: () => unknown, closed?: AbortSignal): Promise<unknown> {
  let timer: NodeJS.Timeout | undefined;
  const result = new Promise((resolve, reject) => {
    timer = setTimeout(() => reject(functionError(option, `has not returned within ${LIMIT_MS / 1_000} s`)), LIMIT_MS);
    if (closed === undefined) timer.unref();
    inBackground(async () => await given()).then(resolve, (thrown: unknown) =>
      reject(functionError(option, `has thrown ${described(thrown)}`)),
    );
  });
  return await abortable(result, closed).finally(() => clearTimeout(timer));
}

function described(thrown: unknown): string {
  const { name, message } = Object(thrown) as Partial<Error>;
  if (typeof name !== "string" || typeof message !== "string") return "a value that is no error";
  // The messages of parsers quote their input.
  if (/syntax|parse|yaml|toml/i.test(name)) return `${name}: check the format of the text that it reads`;
  return `${name}: ${message.split("\n", 1)[0]}`;
}
