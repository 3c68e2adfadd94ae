import type { Disk } from "../../../../storage/disk/disk.ts";
import { withRoleFlags } from "../../../../storage/member-role.ts";
import { inspectLevelBackend } from "../../../../storage/store/level-backend.ts";
import { hexId } from "../../../api/ids.ts";
import type { EtcdData } from "../../../server/datadir/etcd/etcd-data.ts";
import { type Inspected, inspectMember } from "../../../server/datadir/inspection.ts";
import { appraise } from "../../../server/recovery/restore/appraise.ts";
import type { RunWithStores } from "../command.ts";
import { processOf, userOf } from "../data/stopped-member.ts";
import { UsageError } from "../failure.ts";
import { wantsJson } from "../shared-flags.ts";
import { type Appraised, isUsable, type Verdict, verdictOn } from "./verdict.ts";

const WIDTH = 80;
const LABEL = 14;

export const inspect: RunWithStores = async ({ args, flags, deps }) => {
  if (args.length === 0) throw new UsageError("at least one data directory is required");
  const json = wantsJson(flags);
  const inspected: Inspected[] = [];
  const { readOnlyDisk: disk } = deps;
  for (const place of args) {
    const [dataDir = "", walDir = `${dataDir}/member/wal`] = place.split(",");
    inspected.push(
      await inspectMember(
        { dataDir, walDir },
        { disk, openStore: inspectLevelBackend, userOf: (place) => userOf(place, disk) },
      ),
    );
  }
  const verdict = verdictOn(await withReadable(inspected, disk));
  deps.out(json ? `${jsonOf(inspected, verdict)}\n` : textOf(inspected, verdict));
  return verdict.best === undefined || verdict.hasSeveralTimelines || !inspected.some(isUsable) ? 1 : 0;
};

/** Damaged data is read a second time only if there is a choice between members. */
async function withReadable(inspected: readonly Inspected[], disk: Disk): Promise<Appraised[]> {
  const all: Appraised[] = [];
  for (const member of inspected) {
    const isCandidate = inspected.length > 1 && member.damage.length > 0 && member.etcd === undefined;
    all.push({ ...member, readable: isCandidate ? await appraise(member, { disk }) : undefined });
  }
  return all;
}

function jsonOf(inspected: readonly Inspected[], { best, hasQuorum, remarks }: Verdict): string {
  const members = inspected.map(({ log, ...member }) => ({
    ...member,
    members: member.members.map(withRoleFlags),
    log: log && { ...log },
  }));
  const plain = { members, best: best?.dataDir ?? null, hasQuorum, remarks };
  return JSON.stringify(plain, (_, value) => (typeof value === "bigint" ? hexId(value) : value), 2);
}

function textOf(inspected: readonly Inspected[], verdict: Verdict): string {
  const lines = inspected.flatMap((member) => [...linesOf(member), ""]);
  // The data of a running member may be more recent.
  if (!inspected.some(({ isRunning }) => isRunning)) lines.push(...wrapped("", verdictText(verdict)));
  for (const remark of verdict.remarks) lines.push(...wrapped("Note:", remark, 6));
  return `${lines.join("\n")}\n`;
}

function linesOf(inspected: Inspected): string[] {
  const { dataDir, isRunning, runsAs, etcd, memberId, clusterId, history, log, state, members, damage } = inspected;
  const lines = [dataDir];
  const row = (label: string, text: string): void => void lines.push(...wrapped(`  ${label}`, text));
  if (isRunning) row("in use", `by ${processOf({ pid: runsAs })}; not inspected`);
  if (etcd !== undefined) row("etcd", etcdText(etcd));
  if (memberId !== undefined && clusterId !== undefined) {
    const own = members.find(({ id }) => id === memberId);
    const kind = own !== undefined && own.role !== "voter" ? `, a ${own.role}` : "";
    row("member", `${hexId(memberId)}${own?.name ? ` (${own.name})` : ""}${kind}, cluster ${hexId(clusterId)}`);
  }
  if (history !== undefined) row("timeline", `${history.id}, ${history.origin} ${history.since}`);
  if (log !== undefined) {
    const { firstIndex, lastIndex, lastTerm, tornBytes } = log;
    const range = lastIndex < firstIndex ? `no entries after ${lastIndex}` : `entries ${firstIndex} to ${lastIndex}`;
    row("log", `${range}; last: entry ${lastIndex} of term ${lastTerm}`);
    row("hard state", `term ${log.term}, vote ${hexId(log.vote)}, commit ${log.commit}`);
    // Damage to acknowledged entries can look like a torn write.
    const fate = damage.length === 0 ? "were never acknowledged" : "may have been acknowledged";
    if (tornBytes > 0) row("torn write", `${tornBytes} bytes at the end, which ${fate}`);
  }
  if (state !== undefined) {
    row("state store", `at entry ${state.appliedIndex} of term ${state.appliedTerm}, revision ${state.revision}`);
  }
  for (const member of members) {
    const { id, name, peerURLs, role } = member;
    const about = [name || "(not started)", ...peerURLs, ...(role !== "voter" ? [role] : [])].join(" ");
    row(id === members[0]?.id ? "members" : "", `${hexId(id)} ${about}`);
  }
  for (const what of damage) row("DAMAGE", what);
  return lines;
}

function etcdText({ database, log, hasState }: EtcdData): string {
  const parts = ["data of an etcd, not of Quorate"];
  if (database === undefined) parts.push("only its log is here");
  if (database?.content !== undefined) parts.push(`its database is at entry ${database.content.appliedIndex}`);
  if (database?.content?.isAuthEnabled === true) parts.push("authentication is enabled");
  if (log !== "etcd") parts.push("its log is elsewhere");
  if (hasState) parts.push("Quorate has started on it");
  return parts.join("; ");
}

function verdictText({ best, hasQuorum, hasSeveralTimelines }: Verdict): string {
  const several = hasSeveralTimelines ? "These members have different timelines, so they do not work together. " : "";
  if (best === undefined) {
    if (hasSeveralTimelines) return `${several}Choose one timeline.`;
    return "No member can be started with this data as it is. If other members run, `quorate heal` repairs it.";
  }
  const { dataDir, log } = best;
  const extent = isUsable(best) ? ` (entry ${log?.lastIndex} of term ${log?.lastTerm})` : ", but is damaged";
  const most = `${several}${dataDir} has the most recent data${extent}.`;
  if (hasQuorum) {
    return (
      `${most} A majority of the members is here and intact, so nothing is lost: start all of them as usual, without ` +
      "--force-new-cluster."
    );
  }
  if (isUsable(best) && best.members.some(({ role }) => role === "replica")) {
    return `${most} If no quorum of the voters can be recovered, start the remaining members as usual, and run \`quorate force-new-cluster\`.`;
  }
  return `${most} If no other members can be recovered, run \`quorate restore\` with the settings of this one. That command also looks at the archive.`;
}

/** Splits the text into lines of at most WIDTH characters, with the label before the first. Words are not split. */
function wrapped(label: string, text: string, indent = label === "" ? 0 : LABEL): string[] {
  const lines: string[] = [];
  let line = label.padEnd(indent);
  let isEmpty = true;
  for (const word of text.split(" ")) {
    if (!isEmpty && line.length + 1 + word.length > WIDTH) {
      lines.push(line);
      line = " ".repeat(indent);
      isEmpty = true;
    }
    line += isEmpty ? word : ` ${word}`;
    isEmpty = false;
  }
  return [...lines, line];
}
