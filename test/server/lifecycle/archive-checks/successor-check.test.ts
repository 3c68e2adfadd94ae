import { expect, test } from "vitest";
import type { Archive } from "../../../../src/server/archive/archive.ts";
import type { Overview } from "../../../../src/server/archive/overview.ts";
import { SuccessorCheck } from "../../../../src/server/lifecycle/archive-checks/successor-check.ts";
import type { LoopDeps } from "../../../../src/server/lifecycle/host.ts";
import { FakeEnv } from "../../../support/fake-env.ts";
import { silent } from "../../../support/silent-logger.ts";
import { disksOf } from "../situations.ts";

const [OWN, OTHER] = ["a".repeat(16), "b".repeat(16)];

test("the records that a cluster has written to an empty mount point do not complete its check", async () => {
  const deps = { env: new FakeEnv(), log: silent, stopSignal: new AbortController().signal };
  const archive = { list: () => Promise.reject(new Error("not mounted")) };
  const check = new SuccessorCheck(deps as unknown as LoopDeps, archive as unknown as Archive);
  const isOutdatedBy = (...records: object[]) =>
    check.isFoundOutdated({ records, tips: [] } as unknown as Overview, OWN);
  await check.look(OWN, disksOf(1).intact);

  const restored = { history: OWN, event: "restored", replaces: [{ history: OTHER, index: 9 }] };
  const undone = { history: OTHER, event: "chosen", replaces: [{ history: OWN, index: 9 }] };
  expect(isOutdatedBy(restored)).toBe(false);
  expect(isOutdatedBy(restored, undone)).toBe(true);
});
