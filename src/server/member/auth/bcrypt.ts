/** Like etcd, bcrypt uses the first 72 bytes of a password, including zero bytes. */
import { compareSync, hashSync } from "bcryptjs";

const WELL_FORMED = /^\$2[aby]\$(0[4-9]|[12]\d|3[01])\$[./A-Za-z0-9]{53}$/;

export function hashPassword(password: string, cost: number): string {
  return hashSync(password, cost);
}

/** A malformed hash matches no password. */
export function matchesHash(password: string, hash: string): boolean {
  return WELL_FORMED.test(hash) && compareSync(password, hash);
}
