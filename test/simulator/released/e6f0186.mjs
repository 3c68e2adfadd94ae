/** This release as a ReleasedProgram (../program.ts). */
import { limits, parseConfig } from "released:src/config.ts";
import { bootstrap } from "released:src/server/bootstrap.ts";
import { startMember } from "released:src/server/member.ts";
import { clusterService } from "released:src/services/cluster.ts";
import { guardHandlers } from "released:src/services/guard.ts";
import { kvService } from "released:src/services/kv.ts";
import { leaseService } from "released:src/services/lease.ts";
import { maintenanceService } from "released:src/services/maintenance.ts";
import { watchService } from "released:src/services/watch.ts";
import { networkOf } from "./network.mjs";

/** The limits of the plan, as the current version has them. */
let wanted;

/** The released version has one set of limits for the whole process. */
export function setLimits(current) {
  wanted = current;
  for (const name of Object.keys(limits)) if (name in wanted) limits[name] = wanted[name];
}

export const program = {
  configOf(words) {
    const parsed = parseConfig(words, {}, () => "");
    if (parsed.kind !== "run") throw new Error("a configuration that does not run");
    return { ...parsed.config, limits: wanted };
  },

  async openLife(config, host, { onReplaced, onFatal, onRemoved }) {
    const { env, log, disk, resolveHost } = host;
    const openBackend = async (path) => withFormerMethods(await host.openBackend(path));
    const { askPeer, createTransport } = networkOf(host);
    const booted = await bootstrap(config, { disk, log, openBackend, askPeer, resolveHost });
    const data = (await host.onOpened(booted)) ?? booted;
    const callbacks = { onReplaced, onFatal, onRemoved };
    const member = await startMember(config, data, { env, log, disk, openBackend, createTransport, ...callbacks });
    const stopping = new AbortController();
    let port;
    return {
      member,
      async serve() {
        try {
          await member.ready;
        } catch (error) {
          // A stop before the member was ready has its own end.
          if (stopping.signal.aborted) return;
          throw error;
        }
        if (stopping.signal.aborted) return;
        port = await host.attachPorts(member, stopping.signal);
        port.ready();
      },
      async end(graceMs) {
        stopping.abort();
        await port?.close(graceMs);
        await member.stop();
      },
    };
  },

  clientServices(server, { env, stopping, electionMs, maxTxnOps, progressNotifyMs, slowestClient, slice }) {
    const streams = { env, electionMs, stopping };
    return guardHandlers(server, [
      ...kvService(server, { env, maxTxnOps, slice }),
      ...watchService(server, { ...streams, progressNotifyMs }),
      ...leaseService(server, streams),
      ...clusterService(server),
      ...maintenanceService(server, { ...streams, databasePace: slowestClient }),
    ]);
  },
};

/** It runs on the current store, because its own needs a real disk. Without deleted rows, it never defragments. */
function withFormerMethods(backend) {
  return Object.assign(backend, {
    deletedRows: 0,
    compact: backend.defragment,
    measure: async () => backend.size(),
    verify: async () => undefined,
  });
}
