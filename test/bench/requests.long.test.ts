import { expect, test } from "vitest";
import { withClusters } from "../../bench/peers/stores.ts";
import { chosenStores } from "../../bench/production/cluster.ts";
import { GoClients } from "../../bench/requests/go-clients.ts";
import { chosenRows, missingMethods } from "../../bench/requests/rows.ts";
import { root } from "../support/cluster.ts";
import { run } from "../support/etcdctl.ts";

const TIMEOUT_MS = 400_000;

const goClients = (seed: number) =>
  GoClients.build({ seed, certificates: "", signal: AbortSignal.timeout(TIMEOUT_MS) });

test("a run prints the figures of its rows, and exits with 1 after a failed request", {
  timeout: TIMEOUT_MS,
}, async () => {
  const options = [
    "--stores=quorate",
    "--quorate-flags=--enable-grpc-gateway=false",
    "--warm-up=0",
    "--seconds=0",
    "--turns=1",
  ];
  const { code, stdout } = await run(
    process.execPath,
    ["--import", "tsx", "bench/requests.ts", ...options, "*/status"],
    {
      cwd: root,
      timeoutMs: TIMEOUT_MS,
    },
  );
  expect(stdout).toMatch(/^\| grpc\/status \| \d/m);
  expect(stdout).toMatch(/^\*\*Failed:\*\* json\/status with Quorate.*404/m);
  expect(code).toBe(1);
});

test("a wrong response fails the turn", { timeout: TIMEOUT_MS }, async () => {
  const [go, withOtherKeys] = [await goClients(1), await goClients(2)];
  await withClusters(chosenStores({ stores: "quorate", "quorate-flags": "" }), async ([store]) => {
    if (store === undefined) throw new Error("no store");
    await go.prepare("fill", store, "default");
    const outcomes: string[] = [];
    for (const clients of [go, withOtherKeys]) {
      for (const row of chosenRows(await clients.rows(), ["*/list-all"])) {
        const callers = await row.open(store);
        outcomes.push(await callers.turn(0).then(({ count }) => `${count} done`, String));
        await callers.end();
      }
    }
    const wrong = expect.stringMatching(/^Error: wrong /);
    expect(outcomes).toEqual(["1 done", "1 done", wrong, wrong]);
  });
});

test("a method without a row is noticed", { timeout: TIMEOUT_MS }, async () => {
  const rows = await (await goClients(1)).rows();
  expect(missingMethods(rows)).toEqual([]);
  expect(missingMethods(rows.filter(({ name }) => name !== "json/lock"))).toEqual(["json Lock", "json Unlock"]);
});
