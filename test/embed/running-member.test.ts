import { expect, test } from "vitest";
import { connect } from "../../src/client/client.ts";
import { configOf } from "../../src/embed/member-options.ts";
import { programLog } from "../../src/embed/program-log.ts";
import { RunningMember } from "../../src/embed/running-member.ts";
import { createNodeHost } from "../../src/server/node-host.ts";
import { memberOptions } from "./fixtures.ts";

test("a member whose store fails ends alone, and releases its addresses and files", async () => {
  const config = configOf(await memberOptions("a"));
  let fail: ((error: unknown) => void) | undefined;
  const start = async (): Promise<RunningMember> => {
    const host = await createNodeHost(config, programLog(undefined, "info"), async () => "");
    const member = new RunningMember(config, {
      ...host,
      openBackend: (path, onFailure) => {
        fail = onFailure;
        return host.openBackend(path, onFailure);
      },
    });
    await member.start();
    return member;
  };
  const member = await start();
  await using db = connect(config.advertiseClientUrls);
  await db.put("k", "v");
  const error = new Error("the disk is full");
  fail?.(error);
  expect(await member.ended).toEqual({ reason: "failed", error });
  const next = await start();
  expect((await db.get("k"))?.value).toBe("v");
  await next.stop();
});
