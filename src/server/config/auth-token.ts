import { FlagValueError, parseDurationMs } from "./flag-values.ts";
import { flagOf } from "./flags.ts";

export const SIGN_METHODS: readonly string[] = [
  ...["HS", "RS", "PS", "ES"].flatMap((family) => [256, 384, 512].map((bits) => `${family}${bits}`)),
  "EdDSA",
];

/** What users get when they log in. */
export type AuthTokenConfig =
  | { readonly kind: "simple" }
  | {
      readonly kind: "jwt";
      readonly method: string;
      readonly ttlMs: number;
      readonly privateKeyFile: string | undefined;
      readonly publicKeyFile: string | undefined;
    };

const DEFAULT_TTL = "5m";
const OPTIONS = ["sign-method", "priv-key", "pub-key", "ttl"];

/** Parses `simple` or `jwt,sign-method=RS256,priv-key=FILE,pub-key=FILE,ttl=5m`. Throws FlagValueError. */
export function parseAuthToken(text: string): AuthTokenConfig {
  const refuse = (why: string): FlagValueError => new FlagValueError("auth-token", text, why);
  const [kind, ...pairs] = text.split(",");
  const options = new Map<string, string>();
  for (const pair of pairs) {
    const [name = "", value, ...rest] = pair.split("=");
    if (value === undefined || rest.length > 0) throw refuse(`'${pair}' is not NAME=VALUE`);
    if (options.has(name)) throw refuse(`${name} is there twice`);
    options.set(name, value);
  }
  // Like etcd, accept and ignore options of simple tokens.
  if (kind === "simple") return { kind };
  if (kind !== "jwt") throw refuse("neither simple nor jwt");
  const unknown = [...options.keys()].find((name) => !OPTIONS.includes(name));
  if (unknown !== undefined) throw refuse(`${unknown} is none of ${OPTIONS.join(", ")}`);
  const method = options.get("sign-method") ?? "";
  if (!SIGN_METHODS.includes(method)) throw refuse(`sign-method must be one of ${SIGN_METHODS.join(", ")}`);
  const ttlMs = parseDurationMs(flagOf("auth-token"), options.get("ttl") ?? DEFAULT_TTL);
  // Tokens contain whole seconds.
  if (ttlMs < 1_000) throw refuse("ttl must be at least 1s");
  return {
    kind,
    method,
    ttlMs,
    privateKeyFile: options.get("priv-key"),
    publicKeyFile: options.get("pub-key"),
  };
}
