/** Like etcd, bcrypt uses the first 72 bytes of a password, including zero bytes. */
import { randomBytes, timingSafeEqual } from "node:crypto";
import { prebuiltModule } from "../../../../storage/native-module.ts";

/** The native module of the package `bcrypt`. A thread cannot rely on the package's JavaScript, whose files may be gone. */
interface Binding {
  gen_salt_sync(version: "b", cost: number, seed: Buffer): string;
  /** `salt` may be a whole hash. */
  encrypt_sync(password: string, salt: string): string;
}

const WELL_FORMED = /^\$2[aby]\$(0[4-9]|[12]\d|3[01])\$[./A-Za-z0-9]{53}$/;
const SALT_BYTES = 16;

let binding: Binding | undefined;

/** After this call, new threads can use bcrypt even if an upgrade has removed the files. */
export function loadBcrypt(): Binding {
  binding ??= prebuiltModule<Binding>("bcrypt");
  return binding;
}

export function hashPassword(password: string, cost: number): string {
  const bcrypt = loadBcrypt();
  return bcrypt.encrypt_sync(password, bcrypt.gen_salt_sync("b", cost, randomBytes(SALT_BYTES)));
}

/** A malformed hash matches no password. */
export function matchesHash(password: string, hash: string): boolean {
  if (!WELL_FORMED.test(hash)) return false;
  // etcd treats all versions like 2b. The module refuses 2y, and with 2a it counts the bytes of a password modulo 256.
  const expected = `$2b${hash.slice("$2b".length)}`;
  return timingSafeEqual(Buffer.from(loadBcrypt().encrypt_sync(password, expected)), Buffer.from(expected));
}
