/** The flags with which `adopt --check` and `heal` reach running members. */
import { createProgress } from "../../../platform/logging/progress.ts";
import { withSharedTls } from "../../../platform/network/address.ts";
import type { Terminal } from "../deps.ts";
import { Flags, readEnvironment } from "../flags.ts";
import { accessFlags, globalFlags } from "../shared-flags.ts";
import { Input } from "../terminal/input.ts";
import { refusePlainText } from "./plain-text.ts";
import { type Access, accessOf, Session, urlOf } from "./session.ts";

/** A cluster that needs a repair may be slow, so these are longer than for other commands. */
const TIME_LIMITS = { "command-timeout": "10s", "keepalive-timeout": "10s" };

/**
 * Returns the global flags for a session, from accessFlags. Credentials that the command line lacks come from the environment.
 * With `isAlsoForPeers`, the certificates do not contradict an endpoint without TLS.
 */
export function clientFlagsOf(own: Flags, { isAlsoForPeers = false } = {}): Flags {
  if (own.isGiven("cert") !== own.isGiven("key")) throw new Error("--cert and --key are only useful together");
  if (own.isGiven("user") && own.text("user").indexOf(":") < 1) throw new Error("--user needs NAME:PASSWORD");
  const addresses = own.list("endpoints");
  const bare = withSharedTls(addresses).find((address) => !addresses.includes(address));
  if (bare !== undefined) throw new Error(`--endpoints mixes TLS with an address without a scheme. Write ${bare}`);
  const urls = addresses.map((address) => urlOf(address, false));
  if (!isAlsoForPeers) refusePlainText(urls, own);
  const flags = new Flags(globalFlags);
  const given = own.givenOf(accessFlags.map(({ name }) => name));
  for (const [name, value] of Object.entries({ ...given, ...TIME_LIMITS })) flags.set(name, value);
  const login = flags.isGiven("user") ? [] : ["user", "password", "auth-jwt-token"];
  const credentials = globalFlags.filter(({ name }) => ["cacert", "cert", "key", ...login].includes(name));
  readEnvironment(flags, credentials);
  return flags;
}

/** The caller must close the session. `readAccess` reads the certificates, and may ask for a password. */
export function openSession(flags: Flags, { out, err, now }: Terminal) {
  const deps = { input: new Input(() => process.stdin, out), log: createProgress(err, now).log };
  // Only the scheme of an endpoint turns on TLS.
  const readAccess = async (): Promise<Access> => ({ ...(await accessOf(flags, deps, "")), isSecure: false });
  return { session: new Session(flags, deps), readAccess };
}

/** Returns what to add to an error of a member, if a login is missing. */
export function loginAdvice(error: string): string {
  return error.includes("user name is empty") ? ". Authentication is enabled: add --user NAME:PASSWORD" : "";
}
