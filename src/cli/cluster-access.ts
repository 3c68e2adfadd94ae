/** The flags with which `adopt --check` and `rebuild` reach running members. */
import type { User } from "../client/login.ts";
import { outgoingTls } from "../platform/tls/outgoing.ts";
import { TEXT } from "./command-line.ts";

export const ACCESS_FLAGS = { endpoints: TEXT, user: TEXT, cacert: TEXT, cert: TEXT, key: TEXT };

export function checkAccessFlags({ user, cert, key }: Record<"user" | "cert" | "key", string | undefined>): void {
  if ((cert === undefined) !== (key === undefined)) throw new Error("--cert and --key are only useful together");
  if (user !== undefined && user.indexOf(":") < 1) throw new Error("--user needs NAME:PASSWORD");
}

export function accessOf({
  endpoints,
  user,
  cacert,
  cert,
  key,
}: Record<keyof typeof ACCESS_FLAGS, string | undefined>) {
  checkAccessFlags({ user, cert, key });
  const file = (flag: string, path: string | undefined) => (path === undefined ? undefined : { flag, path });
  return {
    endpoints: endpoints?.split(",").map((endpoint) => endpoint.trim()) ?? [],
    user: user === undefined ? undefined : userOf(user),
    tls: outgoingTls({ trustedCa: file("cacert", cacert), cert: file("cert", cert), key: file("key", key) }),
  };
}

function userOf(text: string): User {
  const end = text.indexOf(":");
  return { name: text.slice(0, end), password: text.slice(end + 1) };
}

/** Returns what to add to an error of a member, if a login is missing. */
export function loginAdvice(error: string): string {
  return error.includes("user name is empty") ? ". Authentication is enabled: add --user NAME:PASSWORD" : "";
}
