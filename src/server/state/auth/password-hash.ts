import { UnknownCommandError } from "../unknown-command.ts";

/**
 * Returns the bcrypt hash of a command. Undefined if it is not in base64.
 *
 * The member that received the password has hashed it. Members older than etcd 3.5 wrote the password itself. Hashing it
 * here would give each member another hash, because bcrypt adds random bytes, so the member stops instead.
 */
export function passwordHash(password: string, hashedPassword: string): Buffer | undefined {
  if (isUnhashed({ password, hashedPassword })) {
    throw new UnknownCommandError("a password that is not hashed, written by a version older than etcd 3.5");
  }
  const text = hashedPassword.replace(/[\r\n]/g, "");
  // A pattern that repeats a group would overflow the stack with a long text.
  const isBase64 = text.length % 4 === 0 && !/[^A-Za-z0-9+/]/.test(text.replace(/==?$/, ""));
  return isBase64 ? Buffer.from(text, "base64") : undefined;
}

export function isUnhashed(request: { readonly password: string; readonly hashedPassword: string }): boolean {
  return request.password !== "" && request.hashedPassword === "";
}
