import * as bcryptjs from "bcryptjs";
import { nativeModule } from "../../../../storage/native-module.ts";

/** Like etcd, uses the first 72 bytes of a password, including zero bytes. A malformed hash matches no password. */
export interface Bcrypt {
  hash(password: string, cost: number): string;
  matches(password: string, hash: string): boolean;
}

const WELL_FORMED = /^\$2[aby]\$(0[4-9]|[12]\d|3[01])\$[./A-Za-z0-9]{53}$/;

/** Returns undefined on a system for which the package has no module, and after an upgrade has removed it. */
export function nativeBcrypt(): Bcrypt | undefined {
  try {
    const { hashSync, verifySync } = nativeModule<typeof import("@node-rs/bcrypt")>("@node-rs/bcrypt");
    return bcryptOf(hashSync, verifySync);
  } catch {
    return undefined;
  }
}

/** Takes about 1.4 times as long as the native module, and over 30 times as long if Node runs without its compilers. */
export function plainBcrypt(): Bcrypt {
  return bcryptOf(bcryptjs.hashSync, bcryptjs.compareSync);
}

/** The packages differ in what they do with a malformed hash, and all members must give the same answer. */
function bcryptOf(hash: Bcrypt["hash"], verify: Bcrypt["matches"]): Bcrypt {
  return { hash, matches: (password, stored) => WELL_FORMED.test(stored) && verify(password, stored) };
}
