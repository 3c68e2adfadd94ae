import { join } from "node:path";
import { expect, test } from "vitest";
import { decode } from "../../../proto/codec.ts";
import { KeyValue } from "../../../proto/generated/mvccpb.ts";
import { quorate } from "../../support/cluster.ts";
import { patient } from "../../support/etcdctl.ts";
import { startForTest } from "../../support/fixtures.ts";
import { extractRecording } from "../../support/released-data.ts";
import { succeed } from "../backup/data-moves.ts";
import { DUMPED, DUMPED_PREFIX } from "./dumped-keys.ts";

test.each([
  ["34bf4af3", "json"],
  ["87fa686a", "json"],
  ["87fa686a", "yaml"],
  ["8c354dd6", "json"],
  ["8c354dd6", "yaml"],
] as const)("a dump of %s in %s brings back each key and value", { timeout: 400_000 }, async (release, format) => {
  const cluster = await startForTest(1);
  const directory = extractRecording(release, "dumps", cluster.directory);
  const apply = async (name: string) => {
    const file = join(directory, `${name}.${format}`);
    await succeed(quorate, "apply", DUMPED_PREFIX, file, "--yes", `--endpoints=${cluster.endpoints}`, ...patient);
    const { kvs } = await cluster.client().range({ key: "\0", rangeEnd: "\0" });
    return kvs.map((bytes) => decode(KeyValue, bytes)).map(({ key, value }) => ({ key, value: Buffer.from(value) }));
  };
  expect(await apply("empty")).toEqual([]);
  expect(await apply("keys")).toEqual(DUMPED);
});
