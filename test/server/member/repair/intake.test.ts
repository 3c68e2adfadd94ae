import { expect, test, vi } from "vitest";
import { Observer } from "../../../../src/platform/metrics/observer.ts";
import { Intake } from "../../../../src/server/member/repair/intake.ts";
import { MemoryDisk } from "../../../../storage/disk/memory-disk.ts";
import { FakeEnv } from "../../../support/fake-env.ts";
import { createMemoryBackend } from "../../../support/memory-backend.ts";
import { silent } from "../../../support/silent-logger.ts";
import { snapshotAt } from "../fakes.ts";

async function* garbage(): AsyncIterable<Buffer> {
  yield Buffer.alloc(100);
}

test("a snapshot is read only if it is as recent as a donor has said during this healing", async () => {
  const prepare = vi.fn(async () => undefined);
  const disk = new MemoryDisk();
  await disk.makeDirectory("/incoming");
  const intake = new Intake({
    env: new FakeEnv(),
    disk,
    log: silent,
    observer: new Observer(),
    state: { name: "healing" },
    openBackend: async () => createMemoryBackend(),
    prepare,
    repair: { receivingDir: "/incoming", misfitOf: async () => undefined, lossThrough: async () => undefined },
    copies: { handle: async () => undefined },
    onEnded: () => undefined,
  });
  const offer = (index: number) => expect(intake.onSnapshot(snapshotAt(index, 2), garbage())).rejects;

  await offer(100).toThrow("needs another state");
  intake.expect(Promise.resolve(undefined));
  await offer(100).toThrow("needs another state");
  intake.expect(Promise.resolve(50));
  await offer(49).toThrow("needs another state");
  expect(prepare).not.toHaveBeenCalled();

  intake.expect(Promise.resolve(60));
  await offer(50).toThrow("the file is of no use");
  expect(intake.point).toBeUndefined();
});
