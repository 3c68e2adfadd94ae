import { expect, test } from "vitest";
import { PATIENT } from "../../../src/api/call-limits.ts";
import { MemoryDisk } from "../../../storage/disk/memory-disk.ts";
import { FakeEnv } from "../../support/fake-env.ts";
import { createMemoryBackend } from "../../support/memory-backend.ts";
import { configOf, overriding, startAlone } from "./lone-member.ts";

test("R-4: a member that cannot catch up lets a serializable read go on within a second", async () => {
  const env = new FakeEnv();
  const faults: unknown[] = [];
  let behind = 0;
  const lagging = overriding((machine) => ({
    get appliedIndex() {
      return machine.appliedIndex - behind;
    },
  }));
  const host = { env, disk: new MemoryDisk(), openBackend: async () => createMemoryBackend() };
  const member = await startAlone(configOf("--data-dir=/alone"), host, faults, lagging);
  await env.advance(10_000);
  await member.ready;

  behind = 1;
  let goesOn = false;
  void member.server.catchUp(PATIENT).then(() => {
    goesOn = true;
  });
  await env.advance(400);
  expect(goesOn).toBe(false);
  await env.advance(500);
  expect(goesOn).toBe(true);

  behind = 0;
  await Promise.all([member.stop(), env.advance(1_000)]);
  expect(faults).toEqual([]);
});
