/** The flags with which `adopt --check` and `rebuild` reach running members. */
import { createProgress } from "../../platform/logging/progress.ts";
import { TEXT } from "./command-line.ts";
import { Flags, readEnvironment } from "./etcdctl/flags.ts";
import { globalFlags } from "./etcdctl/global-flags.ts";
import { Input } from "./etcdctl/input.ts";
import { type Access, accessOf, Session } from "./etcdctl/session.ts";
import type { SubcommandDeps } from "./subcommand.ts";

export const ACCESS_FLAGS = { endpoints: TEXT, user: TEXT, cacert: TEXT, cert: TEXT, key: TEXT };

/** A cluster that needs a repair may be slow, so these are longer than for other commands. */
const TIME_LIMITS = { "command-timeout": "10s", "keepalive-timeout": "10s" };

type AccessFlags = Readonly<Record<"user" | "cacert" | "cert" | "key", string | undefined>>;

function checkAccessFlags({ user, cert, key }: AccessFlags): void {
  if ((cert === undefined) !== (key === undefined)) throw new Error("--cert and --key are only useful together");
  if (user !== undefined && user.indexOf(":") < 1) throw new Error("--user needs NAME:PASSWORD");
}

/** Credentials that the command line lacks come from the environment. */
export function clientFlagsOf(access: AccessFlags): Flags {
  checkAccessFlags(access);
  const given: Record<string, string | undefined> = { ...access, ...TIME_LIMITS };
  const flags = new Flags(globalFlags);
  for (const flag of globalFlags) {
    const value = given[flag.name];
    if (value !== undefined) flags.set(flag, value);
  }
  const login = flags.isGiven("user") ? [] : ["user", "password", "auth-jwt-token"];
  const credentials = globalFlags.filter(({ name }) => ["cacert", "cert", "key", ...login].includes(name));
  readEnvironment(flags, credentials);
  return flags;
}

/** The caller must close the session. `readAccess` reads the certificates, and may ask for a password. */
export function openSession(flags: Flags, { out, err, now }: SubcommandDeps) {
  const deps = { input: new Input(() => process.stdin, out), log: createProgress(err, now).log };
  // Only the scheme of an endpoint turns on TLS.
  const readAccess = async (): Promise<Access> => ({ ...(await accessOf(flags, deps, "")), isSecure: false });
  return { session: new Session(flags, deps), readAccess };
}

/** Returns what to add to an error of a member, if a login is missing. */
export function loginAdvice(error: string): string {
  return error.includes("user name is empty") ? ". Authentication is enabled: add --user NAME:PASSWORD" : "";
}
