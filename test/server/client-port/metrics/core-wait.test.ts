import { expect, test } from "vitest";
import { CoreWait } from "../../../../src/server/client-port/metrics/core-wait.ts";

test("the wait for a core is a share of the last minute, also if a sample is late", () => {
  const wait = new CoreWait();
  const shareAt = (second: number, waitedSeconds: number): number | undefined => {
    wait.record(second * 1_000, `123 ${waitedSeconds * 1e9} 45\n`);
    return wait.share;
  };
  expect([shareAt(0, 5), shareAt(30, 35)]).toEqual([undefined, undefined]);
  expect([shareAt(60, 35), shareAt(90, 35), shareAt(290, 185)]).toEqual([0.5, 0, 0.75]);
});
