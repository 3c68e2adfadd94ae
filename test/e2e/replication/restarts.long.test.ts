import { expect, test } from "vitest";
import { startForTest } from "../../support/fixtures.ts";
import { freePort } from "../../support/ports.ts";
import { until } from "../../support/until.ts";
import { roll } from "./restarts/rolling.ts";

test.each([
  // A restart forgets the token, and each running call then logs in. At the default cost, that takes seconds on a busy machine.
  { client: "go", isSecure: true, flags: ["--bcrypt-cost=4"] },
  { client: "library", isSecure: false },
] as const)(
  "graceful restarts fail no request of the client $client, and each put is applied and watched once",
  { timeout: 400_000 },
  async (kind) => {
    const { puts, applied, events, failures } = await roll(kind);
    expect({ failures, applied, events }).toEqual({ failures: [], applied: puts, events: puts });
  },
);

test("a member that returns is ready only when it serves the writes that it has missed", async () => {
  const cluster = await startForTest(3);
  const [former, client] = [cluster.member(2), cluster.client()];
  await former.kill("SIGTERM");
  for (let batch = 0; batch < 20; batch++)
    await Promise.all(Array.from({ length: 50 }, () => client.put("k", "v".repeat(20_000))));
  const metricsUrl = `http://127.0.0.1:${await freePort()}`;
  const member = cluster.replace(former, former.variant([`--listen-metrics-urls=${metricsUrl}`]));
  member.start();
  await member.logged("serving metrics");
  await until("/readyz succeeds", async () => (await fetch(`${metricsUrl}/readyz`)).ok);
  // It can catch up no further.
  for (const other of cluster.others(member)) other.signal("SIGSTOP");
  const body = JSON.stringify({ key: btoa("k"), serializable: true, keys_only: true });
  const response = await fetch(`http://${member.endpoint}/v3/kv/range`, { method: "POST", body });
  expect(await response.json()).toMatchObject({ kvs: [{ version: "1000" }] });
});
