/** Gives `quorate heal` the log, the disk and the ports of a member. The build puts this file into serve.js, which has their code. */
import { readFileSync } from "node:fs";
import { logFilesOf, openLog } from "../../../../platform/logging/log-outputs.ts";
import { createMissingCertificate } from "../../../../platform/tls/self-signed.ts";
import { createProcessMetrics } from "../../../../server/client-port/metrics/process-metrics.ts";
import { configOf } from "../../../../server/config/command-line.ts";
import { changeAsOwner, openAsOwner } from "../../../../server/datadir/files/run-by-root.ts";
import { createNodeHost } from "../../../../server/node-host.ts";
import { advising, type Run, runWithLog } from "../../../../server/serve.ts";
import { HealCommand } from "./heal-command.ts";
import type { HealOperator } from "./operator.ts";

/** Repairs the data of a stopped member, and ends the process. `words` are the member's flags. Rejects if the operator declines. */
export async function healOnce(words: readonly string[], operator: HealOperator): Promise<void> {
  const config = configOf(words, readFileSync);
  if (config === undefined) return;
  // The answer "no" is not an error for the log.
  let declined: unknown;
  const ask: HealOperator["ask"] = (losses) =>
    operator.ask(losses).catch((error: unknown) => {
      declined = error;
      throw error;
    });
  const run: Run = async ({ logger }, exit) => {
    for (const tls of [config.peerTls, config.clientTls]) {
      if (tls?.selfSigned === undefined || tls.files.key === undefined) continue;
      await openAsOwner(config, [tls.files.key.path], () => createMissingCertificate(tls, logger));
    }
    // This command serves no requests, so it does not create the file of the audit log.
    const host = await createNodeHost({ ...config, auditLog: undefined }, logger, createProcessMetrics());
    host.watchMemory();
    const command = new HealCommand(config, host, { ...operator, ask });
    const warn = (text: string): void => logger.warn({}, text);
    await changeAsOwner(config, warn, () => command.run()).catch((error: unknown) =>
      error === declined ? host.close() : advising(config, host)(error),
    );
    if (declined !== undefined) return;
    logger.info({}, "start the member as usual");
    await exit(0);
  };
  const opening = openAsOwner(config, logFilesOf(config.log), () => openLog(config.log));
  await runWithLog(opening, run, "failed to heal the member");
  if (declined !== undefined) throw declined;
}
