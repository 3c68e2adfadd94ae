/** What `npm start` tells the person at the terminal. */
import { join } from "node:path";
import type { ClusterPlan, MemberPlan } from "./cluster-plan.ts";
import type { MemberEnd } from "./local-member.ts";

export interface Style {
  bold(text: string): string;
  /** For problems. */
  alert(text: string): string;
}

export function startMessage({ dataDir, members }: ClusterPlan): string {
  return `Starting ${countOf(members)}. Logs: ${join(dataDir, members.length === 1 ? "quorate1.log" : "quorate*.log")}`;
}

export function readyMessage(members: readonly MemberPlan[], leader: string | undefined, { bold }: Style): string {
  const addresses = members.map(({ clientPort }) => `127.0.0.1:${clientPort}`);
  const width = Math.max(...addresses.map(({ length }) => length));
  const rows = members.map(({ name }, i) => {
    const role = name === leader ? `  ${bold("leader")}` : "";
    return `  ${name}  ${addresses[i]?.padEnd(role === "" ? 0 : width)}${role}`;
  });
  return [
    "",
    bold("Quorate is ready."),
    ...rows,
    "",
    "Try in another terminal:",
    `  export ETCDCTL_ENDPOINTS=${addresses.join(",")}`,
    "  bin/quorate put greeting hello && bin/quorate get greeting",
    "  bin/quorate console    # shows the cluster in the browser",
    "",
    "Ctrl-C stops the cluster and keeps its data.",
  ].join("\n");
}

/** For a start that takes unusually long. */
export function delayMessage({ dataDir }: ClusterPlan, waiting: readonly MemberPlan[], { alert }: Style): string {
  return [
    `${alert(`Still waiting for ${waiting.map(({ name }) => name).join(", ")}.`)} See ${waiting[0]?.logFile}.`,
    `If ${dataDir} was created with other --members or --base-port, start the cluster with those.`,
  ].join("\n");
}

export function killedMessage({ name }: MemberPlan, signal: string, restartSeconds: number, { alert }: Style): string {
  return `${alert(`${name} was killed (${signal}).`)} It starts again in ${restartSeconds} s.`;
}

export function backMessage({ name }: MemberPlan, leader: string | undefined): string {
  return `${name} is ready again.${leader === undefined ? "" : ` The leader is ${leader}.`}`;
}

export function removedMessage({ name, dataDir }: MemberPlan): string {
  return `${name} was removed from the cluster. Its data in ${dataDir} is no longer needed.`;
}

export function failedMessage(
  { name, logFile }: MemberPlan,
  { code, signal, error }: MemberEnd,
  { alert }: Style,
): string {
  const cause = signal !== null ? `crashed (${signal})` : `stopped: ${error === "" ? `exit code ${code}` : error}`;
  return `${alert(`${name} ${cause}`)}\n${adviceFor(error, logFile)}`;
}

function adviceFor(error: string, logFile: string): string {
  if (isFullDisk(error)) return "The disk is full. Free some space, then restart the cluster.";
  if (error.includes("EADDRINUSE")) return "Stop the program that uses this port, then restart the cluster.";
  return `See ${logFile}, and docs/repair.md.`;
}

const isFullDisk = (error: string): boolean =>
  /ENOSPC|no space left|quota of the file system|disk quota exceeded/i.test(error);

export function lostLogMessage(logFile: string, error: string, { alert }: Style): string {
  return `${alert(`${logFile} is incomplete: ${error}`)}${isFullDisk(error) ? "\nThe disk is full. Free some space." : ""}`;
}

/** Members keep the ports of their first start. Other ports therefore need another directory. */
export function portsTakenMessage({ dataDir, members }: ClusterPlan, ports: readonly number[]): string {
  const other = (members[0]?.clientPort ?? 0) + 100;
  return [
    `port ${ports.join(", ")} of 127.0.0.1 is in use. Is a cluster running already?`,
    `Stop it, or start another one: npm start -- --base-port ${other} --data-dir ${dataDir}-${other}`,
  ].join("\n");
}

export function stopMessage({ members }: ClusterPlan): string {
  return `Stopping ${countOf(members)}.`;
}

function countOf({ length }: readonly MemberPlan[]): string {
  return length === 1 ? "1 member" : `${length} members`;
}
