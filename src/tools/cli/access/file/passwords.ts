import { readFile } from "node:fs/promises";
import { resolve } from "node:path";
import { decodeText } from "../../../../platform/text-encoding.ts";
import { messageOf } from "../../failure.ts";
import { type FileUser, LOGIN_ADVICE } from "./read-file.ts";

/** The limit of bcrypt. A member would refuse a longer password only after the earlier changes. */
const LONGEST_BYTES = 72;

/** Returns the password of a new user, or undefined for "no-password". `folder` is that of the file of roles and users. */
export async function passwordOf({ line, login }: FileUser, folder: string): Promise<string | undefined> {
  if (login === undefined) throw new Error(`Line ${line} has a new user without a password. ${LOGIN_ADVICE}`);
  if (login.field === "no-password") return undefined;
  const isFile = login.field === "password-file";
  const wrong = (what: string) => new Error(`Line ${login.line} names a ${isFile ? "file" : "variable"} ${what}`);
  const content = isFile
    ? await readFile(resolve(folder, login.value))
        .then(decodeText)
        .catch((error) => Promise.reject(wrong(`that cannot be read: ${messageOf(error)}`)))
    : process.env[login.value];
  if (content === undefined) throw wrong("that is not set. Export it, and write its name without $.");
  const password = content.replace(/[\r\n]+$/, "");
  if (password.trim() === "") throw wrong("that is empty. Put the password into it.");
  if (/[\r\n\ufffd]/.test(password) || Buffer.byteLength(password) > LONGEST_BYTES)
    throw wrong(`with an unusable password. Use one line of at most ${LONGEST_BYTES} bytes in UTF-8.`);
  return password;
}
