/** Brings the members into the same state before each measurement, so that only a leak makes a difference. */
import { setTimeout as delay } from "node:timers/promises";
import { isDeepStrictEqual } from "node:util";
import { LARGEST_SHARES } from "../../../../src/platform/memory/shares.ts";
import type { MemberProcess } from "../../../support/cluster.ts";
import { until } from "../../../support/until.ts";
import { gauge } from "./measures.ts";
import { type Site, TOKEN_SECONDS, VOTERS } from "./site.ts";
import { CHORE_KEY, type Traffic } from "./traffic.ts";

const PATIENCE_MS = 180_000;
/** A member keeps at most 256 applied entries in memory, if `--snapshot-catchup-entries` is less. */
const LOG_ENTRIES = 300;
const FILLER = "v".repeat(32_000);

/** The only key is that of the chores. */
const AT_REST = {
  quorate_leases: 0,
  etcd_debugging_mvcc_keys_total: 1,
  etcd_debugging_mvcc_watcher_total: 0,
  etcd_debugging_mvcc_watch_stream_total: 0,
  etcd_server_proposals_pending: 0,
};

/** The cache of rows never shrinks. The programs would need hours to fill it, and its growth would look like a leak. */
export async function fillRowCaches(site: Site): Promise<void> {
  const keys = Array.from({ length: Math.ceil(LARGEST_SHARES.cacheBytes / FILLER.length) }, (_, i) => `filler/${i}`);
  await using root = site.connect("root");
  await Promise.all(keys.map((key) => root.put(key, FILLER, { repeat: true })));
  for (const member of site.cluster.members) {
    await using local = site.connect("root", [member]);
    await Promise.all(keys.map((key) => local.get(key)));
  }
  await root.delete({ prefix: "filler/" }, { repeat: true });
}

/** Rejects if a member keeps a lease, a key, a watcher or a proposal of a program that has gone. */
export async function rest(site: Site, traffic: Traffic): Promise<void> {
  await traffic.repeatUntilDone(() => lead(site, VOTERS[0]));
  for (const member of site.cluster.members) await untilAtRest(site, member);
  await traffic.repeatUntilDone(() => dropHistory(site));
  // No metric counts the tokens. They expire up to a second late.
  await delay((TOKEN_SECONDS + 2) * 1_000);
}

/** A leader holds more than a follower. */
async function lead(site: Site, name: string): Promise<void> {
  await using root = site.connect("root");
  await root.cluster.moveLeader(name);
}

async function untilAtRest(site: Site, member: MemberProcess): Promise<void> {
  let found = {};
  await until(
    () => `${member.name} should have ${JSON.stringify(AT_REST)}, but has ${JSON.stringify(found)}`,
    async () => {
      const metrics = await site.metrics(member);
      found = Object.fromEntries(Object.keys(AT_REST).map((name) => [name, gauge(metrics, name)]));
      if (isDeepStrictEqual(found, AT_REST)) return true;
      // A page of metrics is too expensive for the usual pace of `until`.
      await delay(500);
      return false;
    },
    PATIENCE_MS,
  );
}

/** Removes the entries of the programs from the log in memory, and their revisions from the store and its files. */
async function dropHistory(site: Site): Promise<void> {
  await using root = site.connect("root");
  await Promise.all(Array.from({ length: LOG_ENTRIES }, () => root.put(CHORE_KEY, "")));
  await root.cluster.compact((await root.put(CHORE_KEY, "")).revision);
  await root.cluster.defragment();
}
