/** Reads --prefix-quota. */
import { keyOfText, keyText } from "../../api/key-text.ts";
import { prefixFault } from "../../api/prefix-rule.ts";
import { FlagValueError, parseBytes } from "./flag-values.ts";

/** A limit that is not set is Infinity. */
export interface PrefixQuota {
  /** Has one character for each byte. */
  readonly prefix: string;
  readonly keys: number;
  readonly bytes: number;
}

/** Unlike other settings, its values add up if it is repeated. */
export const PREFIX_QUOTA = "prefix-quota";
const FORM = "Write PREFIX=LIMIT, such as /team-a/=100MB or /team-a/=5000keys.";
/** `keyOfText` cuts a longer text. */
const MAX_PREFIX_LENGTH = 1_024;

/** Returns the quotas in the order of their prefixes. Throws FlagValueError. */
export function parsePrefixQuotas(items: readonly string[]): readonly PrefixQuota[] {
  const quotas = new Map<string, PrefixQuota>();
  for (const item of items) {
    const wrong = (why: string) => new FlagValueError(PREFIX_QUOTA, item, why);
    const [, name, limit] = /^(.*?) *= *([^=]*)$/.exec(item) ?? [];
    if (name === undefined || limit === undefined) throw wrong(FORM);
    const prefix = prefixOf(name, wrong);
    const { unit, most } = limitOf(limit, wrong);
    const quota = quotas.get(prefix) ?? { prefix, keys: Infinity, bytes: Infinity };
    if (quota[unit] !== Infinity && quota[unit] !== most) throw wrong(`The prefix already has a limit of ${unit}.`);
    quotas.set(prefix, { ...quota, [unit]: most });
  }
  return [...quotas.values()].sort((a, b) => (a.prefix < b.prefix ? -1 : 1));
}

/** A star at the end marks any text as a prefix, as in the output of `quorate space`. */
function prefixOf(name: string, wrong: (why: string) => Error): string {
  if (/=\s*\d.*\s/.test(name)) throw wrong(`Put a comma between two limits. ${FORM}`);
  if (Buffer.byteLength(name) > MAX_PREFIX_LENGTH) throw wrong(`A prefix has at most ${MAX_PREFIX_LENGTH} bytes.`);
  const text = name.replace(/\*$/, "");
  if (/[*"'$]|^\/\//.test(text))
    throw wrong(
      "A prefix has no wildcards, no variables and no quotes, and does not begin with //. To mean such a character, write it like \\x2a.",
    );
  const fault = text === name ? prefixFault(text) : undefined;
  if (fault !== undefined) throw wrong(`${fault} If that is intended, write ${text}*.`);
  return keyOfText(text);
}

function limitOf(text: string, wrong: (why: string) => Error): { unit: "keys" | "bytes"; most: number } {
  const keys = /^(\d{1,15}) ?keys?$/i.exec(text)?.[1];
  if (keys !== undefined) return { unit: "keys", most: Number(keys) };
  if (!/^[\d.]+ ?([kmgt]i?b?|b)$/i.test(text)) throw wrong(`The limit needs a number and a unit. ${FORM}`);
  return { unit: "bytes", most: parseBytes({ name: PREFIX_QUOTA }, text) };
}

/** Equal quotas have equal texts. */
export function prefixQuotaTexts(quotas: readonly PrefixQuota[]): string[] {
  return quotas.flatMap(({ prefix, keys, bytes }) => [
    ...(keys === Infinity ? [] : [`${keyText(prefix)}=${keys}keys`]),
    ...(bytes === Infinity ? [] : [`${keyText(prefix)}=${bytes}B`]),
  ]);
}
