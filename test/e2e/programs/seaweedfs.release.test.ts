import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test, vi } from "vitest";
import { directoryForTest, startForTest } from "../../support/fixtures.ts";
import { freePorts } from "../../support/ports.ts";
import { fetchText, PATIENCE_MS, startProgram, writeThroughFaults } from "./faults.ts";

test("the filer of SeaweedFS creates and moves files through restarts and a kill", async () => {
  const cluster = await startForTest(3);
  const directory = directoryForTest();
  const store = ["[etcd]", "enabled = true", `servers = "${cluster.endpoints}"`, 'key_prefix = "tree"'];
  writeFileSync(join(directory, "filer.toml"), store.join("\n"));
  const ports = await freePorts(6);
  const words = [
    ...["server", "-filer", `-dir=${directory}`, "-ip=127.0.0.1", "-ip.bind=127.0.0.1", "-master.telemetry=false"],
    ...["-master.volumeSizeLimitMB=16", "-volume.max=20", "-volume.minFreeSpace=0"],
    ...["filer", "master", "volume"].flatMap((part, at) => [
      `-${part}.port=${ports[2 * at]}`,
      `-${part}.port.grpc=${ports[2 * at + 1]}`,
    ]),
  ];
  startProgram("weed", words, directory);
  const filer = `http://127.0.0.1:${ports[0]}`;
  const write = async (n: number): Promise<void> => {
    await fetchText(`${filer}/new/${n}`, { method: "PUT", body: `file ${n}` });
    await fetchText(`${filer}/kept/${n}?mv.from=/new/${n}`, { method: "POST" });
  };
  await vi.waitFor(() => write(-1), { timeout: PATIENCE_MS, interval: 500 });

  const { acknowledged, failures } = await writeThroughFaults(cluster, write);
  expect(failures).toEqual([]);
  for (const n of acknowledged) expect(await fetchText(`${filer}/kept/${n}`)).toBe(`file ${n}`);
  // Without its settings, the filer would use a store of its own.
  const { count } = await cluster.client().range({ key: "tree/kept", rangeEnd: "tree/kepu", countOnly: true });
  expect(count).toBeGreaterThan(acknowledged.length);
});
