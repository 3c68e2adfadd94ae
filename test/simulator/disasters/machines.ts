/** What the judge needs from the machines of a cluster. The simulator and real processes implement it. */
import { must } from "../../../raft/assert.ts";
import type { Files } from "./damage.ts";
import { type Disaster, votersOf } from "./disaster.ts";

export type Flags = Readonly<Record<string, string | number | boolean | undefined>>;

export interface Command {
  readonly command: "heal" | "force-new-cluster" | "restore";
  readonly flags?: readonly string[];
  /** For `restore`: the snapshot that `saveSnapshot` has made, or the URL of the archive. */
  readonly source?: "file" | "archive" | undefined;
  /** They replace the member's settings. */
  readonly changes?: Flags;
  /** The command is killed after this time. */
  readonly limitMs?: number;
}

export type Certificate = "right" | "wrong CA" | "expired";

export interface Step {
  readonly stop: readonly string[];
  readonly run?: (Command & { readonly machine: string }) | undefined;
  readonly start: readonly string[];
}

/** The part of a problem in the doctor's JSON that the operator reads. Machines are given by their names. */
export interface Advice {
  readonly title: string;
  readonly step?: Step | undefined;
  readonly stepIfLost?: Step | undefined;
  /** It tells the cluster a new peer URL. */
  readonly command?: { readonly text: string; run(): Promise<void> } | undefined;
  /** The members that the doctor names in a problem of links or certificates. */
  readonly unlinked?: readonly string[] | undefined;
}

/** What a linearizable read of root finds at one member. */
export interface Reading {
  readonly clusterId: bigint;
  readonly revision: number;
  readonly values: ReadonlyMap<string, string>;
  /** Such as "m1" for a voter and "r1 (learner)". A replica is a learner for clients. */
  readonly members: readonly string[];
  readonly isProtected: boolean;
}

export interface Machine {
  readonly name: string;
  /** Whether its member or a command runs. */
  readonly isBusy: boolean;
  /** The start of its member, if that runs with its own name and a good certificate. */
  readonly linkedSince: number | undefined;
  /** The settings that differ between machines, except for paths and listening addresses. */
  readonly identity: Flags;
  /** The last line of the latest process. */
  readonly lastWords: string;
  /** Starts the member. `changes` replace its settings, and undefined removes one. */
  start(changes?: Flags): void;
  /** Runs a command with the member's settings, and says yes to its question. Returns whether the command has succeeded. */
  run(command: Command, onLosses: (losses: readonly string[]) => void): Promise<boolean>;
  /** These two end the member or the command, if one runs. */
  stop(): Promise<void>;
  kill(): Promise<void>;
  readFiles(): Promise<Files>;
  replaceFiles(files: Files): Promise<void>;
  /** These two need a stopped member. */
  setCertificate(certificate: Certificate): void;
  moveToNewAddress(): void;

  /** Returns the revision, or undefined if the write has failed. */
  put(key: string, value: string): Promise<number | undefined>;
  /** Makes a write that changes no key. After its success, the member's log has all earlier writes. */
  sync(): Promise<boolean>;
  /** Returns undefined if the member does not serve. */
  read(): Promise<Reading | undefined>;
  saveSnapshot(): Promise<void>;
  enableAuthentication(): Promise<void>;
  /** Whether this member leads, and reports that the archive has all writes. */
  hasArchivedAll(): Promise<boolean>;
}

export interface Site {
  readonly machines: readonly Machine[];
  now(): number;
  sleep(milliseconds: number): Promise<void>;
  note(text: string): void;
  /** Separates these machines from the others, until the result is called. Real processes on one machine have no partitions. */
  partition?(names: readonly string[]): () => void;
  /** The worst problem comes first. */
  askDoctor(): Promise<readonly Advice[]>;
}

/** The cluster or the operator has not done what the judge requires. */
export class Failure extends Error {
  override readonly name = "Failure";
  readonly checker: string;

  constructor(checker: string, message: string) {
    super(message);
    this.checker = checker;
  }
}

export const machineOf = ({ machines }: Site, name: string): Machine =>
  must(
    machines.find((machine) => machine.name === name),
    `a machine ${name}`,
  );

const PATIENCE_MS = 90_000;
const POLL_MS = 100;

export async function until(site: Site, goal: string, isDone: () => Promise<boolean>): Promise<void> {
  const end = site.now() + PATIENCE_MS;
  while (!(await isDone())) {
    if (site.now() > end) throw new Failure("liveness", `waited in vain until ${goal}\n${lastWordsAt(site)}`);
    await site.sleep(POLL_MS);
  }
}

export async function hasArchivedAll(machines: readonly Machine[]): Promise<boolean> {
  return (await Promise.all(machines.map((machine) => machine.hasArchivedAll()))).includes(true);
}

export const lastWordsAt = ({ machines }: Site): string =>
  machines.map(({ name, isBusy, lastWords }) => `${name} (${isBusy ? "runs" : "down"}): ${lastWords}`).join("\n");

interface Places {
  readonly peerUrlOf: (name: string) => string;
  readonly archiveUrl: string;
  readonly tokenFile: string;
}

/** The settings that follow from the disaster. Only a new address changes them. */
export function settingsOf(disaster: Disaster, name: string, { peerUrlOf, archiveUrl, tokenFile }: Places): Flags {
  const { members, joins, archives, restoresArchive, cutsLog } = disaster;
  const voters = votersOf(disaster).map((voter) => voter.name);
  const replicas = members.map((member) => member.name).filter((each) => !voters.includes(each));
  return {
    name,
    "initial-advertise-peer-urls": peerUrlOf(name),
    ...(joins
      ? { join: voters.map(peerUrlOf).join(), "join-token-file": tokenFile }
      : { "initial-cluster": voters.map((voter) => `${voter}=${peerUrlOf(voter)}`).join() }),
    ...(replicas.length > 0 && { standby: replicas.map(peerUrlOf).join() }),
    ...(replicas.includes(name) && { replica: true }),
    ...(archives && { archive: archiveUrl, "archive-interval": "1s" }),
    ...(restoresArchive && { "archive-restore": true }),
    "backend-batch-interval": "100ms",
    "wal-segment-bytes": cutsLog ? 4_096 : 65_536,
    ...(cutsLog && { "max-wals": 1, "snapshot-catchup-entries": 5 }),
  };
}

export const wordsOf = (flags: Flags): string[] =>
  Object.entries(flags).flatMap(([flag, value]) => (value === undefined ? [] : `--${flag}=${value}`));
