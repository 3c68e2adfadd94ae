import { expect, test } from "vitest";
import { CAPACITY } from "../../../src/server/member/upkeep/disk-quota.ts";
import { INITIAL_MEMBERS, play } from "../../server/member/timeline/branch-scene.ts";
import { intercept, startAll, tryPut } from "./steps.ts";

test("members whose peers seem too old say so, and go on serving", () =>
  play([INITIAL_MEMBERS], async (all, stage) => {
    intercept(stage, CAPACITY.path, () => ({ status: 404, body: "404 page not found\n" }));
    for (const host of await startAll(all)) {
      await host.logs("a rolling upgrade skips no release");
      expect(await tryPut(host, "key")).toBe("acknowledged");
    }
  }));
