import { expect, test } from "vitest";
import { AuthUserAddRequest } from "../../../proto/generated/etcdserverpb.ts";
import { errors } from "../../../src/api/errors.ts";
import { op, putRequest, Session } from "./harness.ts";

test("a put without a login to a lease with 150,000 keys is refused", async () => {
  const session = await Session.open();
  session.grant(7n);
  session.txn({ success: Array.from({ length: 150_000 }, (_, i) => op.put(`k${i}`, "", { lease: 7n })) });
  session.answer({ authUserAdd: AuthUserAddRequest.create({ name: "root", options: { noPassword: true } }) });
  session.answer({ authUserGrantRole: { user: "root", role: "root" } });
  session.answer({ authEnable: {} });
  expect(session.error({ put: putRequest("one", "", { lease: 7n }) })).toBe(errors.userEmpty);
});
