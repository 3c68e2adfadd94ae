import { expect, test } from "vitest";
import * as pb from "../../../../proto/generated/etcdserverpb.ts";
import type { Member } from "../../../../src/server/member/member.ts";
import type { Command } from "../../../../src/server/state/command.ts";
import { MemoryDisk } from "../../../../storage/disk/memory-disk.ts";
import { FakeEnv } from "../../../support/fake-env.ts";
import { createMemoryBackend } from "../../../support/memory-backend.ts";
import { configOf, overriding, startAlone } from "../lone-member.ts";

/** Returns a function that runs one life of a member. Only its log survives. */
function lives() {
  const env = new FakeEnv();
  const host = { env, disk: new MemoryDisk(), openBackend: async () => createMemoryBackend() };
  return async (password: string | undefined, commands: Command[] = [], lastCommand = "none") => {
    const faults: unknown[] = [];
    const crashing = overriding((machine) => ({
      apply(entry, wanted) {
        const applied = machine.apply(entry, wanted);
        if (applied.command === lastCommand) throw new Error("crash");
        return applied;
      },
    }));
    const rootPassword = password === undefined ? undefined : () => password;
    const member: Member = await startAlone(configOf("--data-dir=/alone"), { ...host, rootPassword }, faults, crashing);
    const { auth } = member.server.state;
    const whenReady = member.ready.then(
      () => ({ isEnabled: auth.isEnabled, root: Buffer.from(auth.user("root")?.password ?? []).toString() }),
      () => "never ready",
    );
    await env.advance(5_000);
    for (const command of commands) await Promise.all([member.propose(command), env.advance(100)]);
    await Promise.all([member.stop(), env.advance(1_000)]);
    expect(faults).toHaveLength(lastCommand === "none" ? 0 : 1);
    return await whenReady;
  };
}

test.each(["authUserAdd", "authUserGrantRole", "authEnable"])(
  "the setup continues after a crash at %s",
  async (last) => {
    const live = lives();
    expect(await live("first", [], last)).toBe("never ready");
    expect(await live("second")).toEqual({ isEnabled: true, root: "hash of first" });
  },
);

test("a cluster that has served without a password stays open, even if it is empty", async () => {
  const live = lives();
  await live(undefined);
  expect(await live("first")).toEqual({ isEnabled: false, root: "" });
});

test("a restart undoes neither a new password nor `auth disable`", async () => {
  const live = lives();
  const change = pb.AuthUserChangePasswordRequest.create({ name: "root", hashedPassword: btoa("changed") });
  expect(await live("first", [{ authUserChangePassword: change }])).toEqual({ isEnabled: true, root: "hash of first" });
  expect(await live("first", [{ authDisable: {} }])).toEqual({ isEnabled: true, root: "changed" });
  expect(await live("first")).toEqual({ isEnabled: false, root: "changed" });
});
