import type { Sites } from "../../support/sites/sites.ts";
import { until } from "../../support/until.ts";

/** Promotes b1 with the program `command`, while the old site still runs. */
export async function promoteBehindBrokenLink(sites: Sites, command: string): Promise<void> {
  sites.cutLinks();
  await until("b1 has no leader", async () => (await sites.client("b1").status()).leader === 0n);
  await sites.command("b1", `${command} force-new-cluster --confirm-lost --config-file /etc/quorate.yaml`);
}

export async function superseded(sites: Sites, name: string): Promise<void> {
  await until(`${name} is superseded`, async () =>
    (await sites.client(name).status()).errors.join().includes("continued without this member"),
  );
}
