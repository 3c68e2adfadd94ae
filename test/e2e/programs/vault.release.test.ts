import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test, vi } from "vitest";
import type { Cluster } from "../../support/cluster.ts";
import { directoryForTest, startForTest } from "../../support/fixtures.ts";
import { freePorts } from "../../support/ports.ts";
import { fetchText, PATIENCE_MS, startProgram, writeThroughFaults } from "./faults.ts";

/** Libraries in Vault would otherwise look for updates, a cloud and a desktop session. */
const OFFLINE = { CHECKPOINT_DISABLE: "1", AWS_EC2_METADATA_DISABLED: "true", DBUS_SESSION_BUS_ADDRESS: "/dev/null" };
const WAIT = { timeout: PATIENCE_MS, interval: 250 };

async function startVault({ endpoints }: Cluster) {
  const directory = directoryForTest();
  const [address, forwarding] = (await freePorts(2)).map((port) => `127.0.0.1:${port}`);
  const settings = {
    storage: {
      etcd: { address: endpoints.map((each) => `http://${each}`).join(), etcd_api: "v3", ha_enabled: "true" },
    },
    listener: { tcp: { address, cluster_address: forwarding, tls_disable: true } },
    api_addr: `http://${address}`,
    cluster_addr: `https://${forwarding}`,
    disable_mlock: true,
  };
  writeFileSync(join(directory, "vault.json"), JSON.stringify(settings));
  const { kill } = startProgram("vault", ["server", "-config=vault.json"], directory, OFFLINE);
  const ask = async (path: string, token = "", body?: object) => {
    const init = { headers: { "x-vault-token": token }, ...(body && { method: "POST", body: JSON.stringify(body) }) };
    return JSON.parse((await fetchText(`http://${address}/v1/${path}`, init)) || "{}");
  };
  await vi.waitFor(() => ask("sys/seal-status"), WAIT);
  return { ask, kill, untilActive: () => vi.waitFor(() => ask("sys/health"), WAIT) };
}

test("Vault keeps its active server through restarts and a kill, and its standby takes over with all secrets", async () => {
  const cluster = await startForTest(3);
  const [active, standby] = [await startVault(cluster), await startVault(cluster)];
  const { keys, root_token: token } = await active.ask("sys/init", "", { secret_shares: 1, secret_threshold: 1 });
  for (const server of [active, standby]) {
    await server.ask("sys/unseal", "", { key: keys[0] });
    await active.untilActive();
  }
  await active.ask("sys/mounts/secrets", token, { type: "kv" });
  const { active_time } = await active.ask("sys/leader");

  const { acknowledged, failures } = await writeThroughFaults(cluster, (n) => active.ask(`secrets/${n}`, token, { n }));
  expect(failures).toEqual([]);
  expect(await active.ask("sys/leader")).toMatchObject({ is_self: true, active_time });
  expect(await standby.ask("sys/health?standbyok=true")).toMatchObject({ standby: true });

  await active.kill();
  await standby.untilActive();
  for (const n of acknowledged) expect((await standby.ask(`secrets/${n}`, token)).data).toEqual({ n });
});
