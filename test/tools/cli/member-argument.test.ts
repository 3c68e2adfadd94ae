import { expect, test, vi } from "vitest";
import { Member } from "../../../proto/generated/etcdserverpb.ts";
import { withMember } from "../../../src/tools/cli/members/member-argument.ts";

const REMOVED = "5c1f0e7ab2d94386";
/** The ids count from 1. */
const NAMES = ["m1", "db", "twin", "twin", "", "1", REMOVED, "0123456789ab", "9"];
const list = async () => ({ members: NAMES.map((name, at) => Member.create({ ID: BigInt(at + 1), name })) });

test.each([
  ["m1", 1n],
  ["db", 2n],
  ["DB", 0xdbn],
  ["5", 5n],
  ["0000000000000001", 1n],
  [REMOVED, BigInt(`0x${REMOVED}`)],
  ["0123456789ab", 8n],
  ["9", 9n],
])("%s is the member %s", async (text, id) => {
  const act = vi.fn(async () => undefined);
  await withMember(text, list, act);
  expect(act.mock.calls).toEqual([[id]]);
});

test.each([
  ["m", 'no member is named "m"\nThe members are:\n  0000000000000001  m1'],
  ["twin", '2 members are named "twin": use an id'],
  ["", "is empty"],
  ["1", "the name of one member and the id of another"],
])("%j is refused", async (text, message) => {
  const act = vi.fn(async () => undefined);
  await expect(withMember(text, list, act)).rejects.toMatchObject({
    exitCode: 128,
    message: expect.stringContaining(message),
  });
  expect(act).not.toHaveBeenCalled();
});
