import { ANONYMOUS } from "../../../src/api/caller.ts";
import type { Server } from "../../../src/server/member/server.ts";

const notExpected = (): never => {
  throw new Error("no service under test logs in");
};

/** The access control of a member without authentication. */
export const noUsers: Server["access"] = {
  check: () => undefined,
  callerOf: () => ANONYMOUS,
  nameOf: () => "",
  awaitLogin: () => undefined,
  lacksLogin: () => false,
  login: notExpected,
  loginLocally: notExpected,
  hash: notExpected,
};
