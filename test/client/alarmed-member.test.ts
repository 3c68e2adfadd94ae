import { expect, test } from "vitest";
import { errors } from "../../src/api/errors.ts";
import { connect } from "../../src/client/exports.ts";
import { until } from "../support/until.ts";
import { scriptedMember } from "./scripted-member.ts";

test.each(["corrupt", "noSpace"] as const)("after the error %s, the client tries another member", async (reason) => {
  await using first = await scriptedMember(() => errors[reason]);
  await using second = await scriptedMember(() => errors[reason]);
  await using client = connect({ endpoints: [first.address, second.address] });
  await until("both members have had several requests", async () => {
    await expect(client.put("key", "value")).rejects.toMatchObject({ reason });
    return Math.min(first.calls, second.calls) >= 3;
  });
});
