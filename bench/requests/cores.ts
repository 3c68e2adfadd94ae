/** Calculates how many cores each member of etcd would need to draw level with Quorate, if etcd scaled perfectly. */
import { memberCosts } from "../peers/costs.ts";
import type { Running } from "../peers/stores.ts";
import type { Table } from "../peers/table.ts";
import { cpuMicroseconds, mainThreadMicroseconds } from "../process-costs.ts";

/** For each member, the CPU time that limits its rate. etcd can spread all its work over cores, but Quorate's main thread has one. */
export const limitingCpuUs = (store: Running): number[] =>
  memberCosts(store, store.isQuorate ? mainThreadMicroseconds : cpuMicroseconds);

const EXPLANATION = `**The last column is a calculation, not a measurement.** It divides the CPU time of etcd's busiest member, with all its threads,
by that of Quorate's busiest main thread. An etcd that scaled perfectly would draw level with that many cores for each member.`;

/** `busiest` has the CPU time of one operation at the busiest member of each store. */
export function coresMarkdown(busiest: Table, stores: readonly { isQuorate: boolean }[]): string {
  const etcdColumn = stores.findIndex(({ isQuorate }) => !isQuorate);
  const quorateColumn = stores.findLastIndex(({ isQuorate }) => isQuorate);
  const table = busiest.markdown([
    {
      title: "Cores (calculated)",
      cellOf(row) {
        const medians = busiest.medians(row);
        const [etcd, quorate] = [medians[etcdColumn], medians[quorateColumn]];
        return etcd && quorate ? (etcd / quorate).toFixed(1) : "–";
      },
    },
  ]);
  return `${EXPLANATION}\n\n${table}`;
}
