import type { Passwords } from "../../../../src/server/member/auth/passwords.ts";

/** Instead of bcrypt, whose threads the tests of a simulated member cannot wait for. */
export const fakePasswords: Passwords = {
  hash: (password) => Promise.resolve(`hash of ${password}`),
  matches: (password, hash) => Promise.resolve(hash === `hash of ${password}`),
};
