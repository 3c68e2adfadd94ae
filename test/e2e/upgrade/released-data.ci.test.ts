import { renameSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { createForTest } from "../../support/fixtures.ts";
import { metricsOf } from "../../support/metrics.ts";
import { extractRecording, readJson } from "../../support/released-data.ts";
import { RELEASES } from "../../support/released-version.ts";
import { COMPACTED, contentOf } from "./member-content.ts";

test.each(RELEASES.flatMap((release) => (["SIGTERM", "SIGKILL"] as const).map((signal) => [release, signal] as const)))(
  "the data that release %s leaves after %s opens with the same content, has a timeline id, and accepts writes",
  { timeout: 400_000 },
  async (release, signal) => {
    const cluster = await createForTest(1);
    const [member, client] = [cluster.member(0), cluster.client()];
    const directory = extractRecording(release, "stops", cluster.directory);
    renameSync(join(directory, signal), member.dataDir);
    await cluster.start();
    const recorded = readJson(directory, `${signal}.json`);
    expect(recorded).toMatchObject({ compactRevision: COMPACTED, keys: ["leased"] });
    expect(await contentOf(client)).toEqual(recorded);
    const timeline = async () => (await metricsOf(member)).get("quorate_history_keys")?.[0]?.labels["history"];
    await expect.poll(timeline, { timeout: 60_000 }).toMatch(/^[0-9a-f]{16}$/);

    await client.put("after the upgrade", "x");
    const content = await contentOf(client);
    await cluster.restart([member], signal);
    expect(await contentOf(client)).toEqual(content);
    await client.put("after a restart", "x");
  },
);
