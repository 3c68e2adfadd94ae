/**
 * Runs a script: blocks of commands, each followed by `----` and what the members did, up to an empty line.
 *
 *     # Lines like this one are prose.
 *     cluster 3
 *     campaign n1
 *     ----
 *     n1@1 -> n2 MsgPreVote last=0@0
 *
 * `expect ...` commands state what must hold; they print nothing, and no recorded output can make them pass.
 */

import { must } from "../../raft/assert.ts";
import type { EntryType, Input, Message, NodeId, RaftConfig } from "../../raft/types.ts";
import { NONE } from "../../raft/types.ts";
import { Checker } from "./checker.ts";
import type { Cluster, Member } from "./cluster.ts";
import {
  addMember,
  answerLogRead,
  applyNext,
  blankDisk,
  bootstrapDisk,
  compact,
  crash,
  deliver,
  digestOf,
  encodeText,
  finishAutomatic,
  finishWrite,
  give,
  linkOf,
  memberOf,
  powerCut,
  pump,
  readAsEtcd,
  resubmit,
  start,
  submit,
  tearWrite,
} from "./cluster.ts";
import { expectation } from "./expectations.ts";
import { idOf, parseEntry, parseMessage, showMessage } from "./notation.ts";
import { checkMembers, Session, say, showStatus } from "./session.ts";
import { DEFAULTS } from "./setup.ts";

type Command = (session: Session, words: readonly string[], line: string) => void;
/** A command whose first word names a member. */
type MemberCommand = (it: Member, words: readonly string[], session: Session) => void;

/** The script with its outputs as they are now. Throws when an expectation fails. */
export function runScript(source: string, session = new Session()): string {
  const result: string[] = [];
  let inOutput = false;
  for (const [at, line] of source.split("\n").entries()) {
    if (inOutput) {
      if (line !== "") continue;
      inOutput = false;
    }
    if (line === "----") {
      inOutput = true;
      result.push(line, ...session.output.splice(0));
      continue;
    }
    result.push(line);
    if (line === "" || line.startsWith("#")) continue;
    try {
      run(session, line);
    } catch (cause) {
      const context = session.output.length === 0 ? "" : `\nafter\n${session.output.join("\n")}`;
      throw new Error(`line ${at + 1}: ${line}: ${cause instanceof Error ? cause.message : cause}${context}`, {
        cause,
      });
    }
  }
  return result.join("\n");
}

export function run(session: Session, line: string): void {
  const [name = "", ...words] = line.split(" ").filter((word) => word !== "");
  const [first = "", ...rest] = words;
  const [command, input, ofMember] = [commands[name], inputs[name], memberCommands[name]];
  if (command !== undefined) command(session, words, line);
  else if (input !== undefined) give(session.cluster, member(session, first), input(rest));
  else if (ofMember !== undefined) ofMember(member(session, first), rest, session);
  else throw new Error("no such command");
  checkMembers(session);
}

const commands: Readonly<Record<string, Command>> = {
  // Set-up.
  cluster: createCluster,
  /** add n4: a member that starts with nothing, and waits to hear from the cluster. */
  add: (session, [name = ""]) => {
    addMember(session.cluster, configOf(session, idOf(name)), blankDisk(session.genesis));
  },
  bootstrap,
  /** chance n1 3: n1's election timeouts are electionTicks + 3 from the next one on. */
  chance: ({ chance }, [name = "", value = ""]) => chance.set(idOf(name), Number(value)),
  silent: (session) => {
    session.silent = true;
  },
  record: (session) => {
    session.silent = false;
  },
  /** elect n1: unrecorded, until n1 leads and all is delivered. */
  elect: (session, [name = ""]) => {
    const silent = session.silent;
    session.silent = true;
    give(session.cluster, member(session, name), { kind: "campaign" });
    deliverAll(session);
    session.silent = silent;
    expectation(session, ["leader", name]);
  },

  // The network.
  deliver: (session, words) => {
    if (words.length === 0) deliverAll(session);
    else for (const message of take(session, words)) deliver(session.cluster, message);
  },
  drop: (session, words) => say(session, `dropped ${take(session, words).length}`),
  duplicate: (session, words) => {
    const found = take(session, words);
    session.cluster.network.push(...found, ...found);
  },
  reverse: (session, words) => {
    const found = take(session, words);
    session.cluster.network.push(...found.reverse());
  },
  /** cut n1: every link from and to n1 loses everything, also what is underway. cut n1->n2: that one. */
  cut: ({ cluster }, [what = ""]) => {
    const [from = "", to] = what.split("->");
    for (const other of cluster.members.keys()) {
      if (to === undefined || idOf(to) === other) cluster.cut.add(linkOf(idOf(from), other));
      if (to === undefined) cluster.cut.add(linkOf(other, idOf(from)));
    }
    cluster.network = cluster.network.filter((m) => !cluster.cut.has(linkOf(m.from, m.to)));
  },
  heal: ({ cluster }) => cluster.cut.clear(),
  inject: ({ cluster }, _words, line) => deliver(cluster, parseMessage(line.slice("inject ".length))),

  /** rounds 10: everyone ticks, everything is delivered, ten times. */
  rounds: (session, [times = "1"]) => {
    for (let n = 0; n < Number(times); n++) {
      for (const each of session.cluster.members.values()) give(session.cluster, each, { kind: "tick" });
      deliverAll(session);
    }
  },
  expect: expectation,
};

/** Commands that give one input to the member that their first word names. */
const inputs: Readonly<Record<string, (words: readonly string[]) => Input>> = {
  campaign: () => ({ kind: "campaign" }),
  /** propose n1 a b: both at once. */
  propose: (data) => proposalsOf(0, data),
  /** change n1 addVoter:4 */
  change: (data) => proposalsOf(1, data),
  read: ([id = ""]) => ({ kind: "readIndex", id: encodeText(id) }),
  transfer: ([to = ""]) => ({ kind: "transferLeader", to: idOf(to) }),
  stepDown: () => ({ kind: "stepDown" }),
  unfit: () => ({ kind: "fitness", isFit: false }),
  gone: ([node = ""]) => ({ kind: "gone", node: idOf(node) }),
  unreachable: ([node = ""]) => ({ kind: "unreachable", node: idOf(node) }),
  report: ([to = "", verdict]) => ({ kind: "snapshotReport", to: idOf(to), ok: verdict === "ok" }),
  tell: () => ({ kind: "tellCommit" }),
};

const memberCommands: Readonly<Record<string, MemberCommand>> = {
  given,
  submit: (it, [command = ""], { cluster }) => submit(cluster, it, command),
  resubmit: (it, _, { cluster }) => resubmit(cluster, it),
  "read-as-etcd": (it, [read = ""], { cluster }) => readAsEtcd(cluster, it, read),
  /** trim n1 [3]: entries up to 3, or all applied ones, leave the memory. */
  trim: (it, [index], { cluster }) => give(cluster, it, { kind: "trim", index: Number(index ?? it.image.index) }),
  tick: repeated((cluster, it) => give(cluster, it, { kind: "tick" })),
  /** hold n1: it only receives inputs, until release n1. */
  hold: (it) => Object.assign(it, { held: true }),
  release: (it, _, { cluster }) => pump(cluster, Object.assign(it, { held: false })),
  /** slow n1 disk|apply|reads|news: done only when the script says so. */
  slow: (it, [what = ""]) => setAuto(it, what, false),
  fast: (it, [what = ""], { cluster }) => {
    setAuto(it, what, true);
    finishAutomatic(cluster, it);
    pump(cluster, it);
  },
  persist: repeated(finishWrite),
  apply: repeated(applyNext),
  "answer-log-read": repeated((_, it) => answerLogRead(it)),
  "lose-log-read": (it) => it.toRead.shift(),
  /** flush n1: the applied state reaches the disk. */
  flush: (it) => Object.assign(it.disk, { image: it.image }),
  /** compact n1 [3]: entries up to 3, or all applied ones, leave the disk, and the state there is offered as a snapshot. */
  compact: (it, [index], { cluster }) => {
    it.disk.image = it.image;
    compact(cluster, it, Number(index ?? it.image.index));
  },
  /** shrink n1 3: they leave the disk, and the core has not been told yet. */
  shrink: ({ disk }, [index]) => {
    const last = must(disk.entries.splice(0, Number(index) - disk.start.index).at(-1), "not on disk");
    disk.start = { index: last.index, term: last.term };
  },
  crash,
  "power-cut": powerCut,
  "tear-write": tearWrite,
  /** restart n1 [behind] */
  restart: (it, [word], { cluster }) => start(cluster, it, word === "behind"),
  status: (it, _, session) => showStatus(session, it),
};

/** persist n1 [times] */
function repeated(act: (cluster: Cluster, it: Member) => void): MemberCommand {
  return (it, [times = "1"], { cluster }) => {
    for (let n = 0; n < Number(times); n++) act(cluster, it);
    pump(cluster, it);
  };
}

function proposalsOf(type: EntryType, data: readonly string[]): Input {
  return { kind: "propose", proposals: data.map((each) => ({ type, data: encodeText(each) })) };
}

function configOf(session: Session, id: NodeId): RaftConfig {
  // n1 loses patience first.
  const random = (n: number) => (session.chance.get(id) ?? (Number(id) - 1) * 2) % n;
  return { ...DEFAULTS, ...session.options, ...(session.checker && { digestOf }), id, random };
}

/**
 * cluster 3 [learners=1] [preVote=false] [maxInflight=2] ...: n1 to n3 vote, n4 learns, all with an empty log. What the
 * script did before it is forgotten. With check=all, checker.ts watches every step. check=branches is for disks that are rolled back.
 */
function createCluster(session: Session, [size = "", ...words]: readonly string[]): void {
  let learners = 0;
  session.checker = undefined;
  const options: Record<string, number | boolean> = {};
  for (const word of words) {
    const [name = "", value = ""] = word.split("=");
    if (name === "learners") learners = Number(value);
    else if (name === "check") session.checker = Object.assign(new Checker(), { hasBranches: value === "branches" });
    else if (!(name in DEFAULTS)) throw new Error(`no option ${name}`);
    else options[name] = value === "true" || (value !== "false" && Number(value));
  }
  session.options = options;
  session.silent = false;
  session.chance.clear();
  session.reads.clear();
  session.cluster.members.clear();
  session.cluster.cut.clear();
  session.cluster.network = [];
  const ids = Array.from({ length: Number(size) + learners }, (_, at) => BigInt(at + 1));
  session.genesis = { voters: ids.slice(0, Number(size)), learners: ids.slice(Number(size)) };
  for (const id of ids) addMember(session.cluster, configOf(session, id), blankDisk(session.genesis));
}

/** given n1 term=3 vote=n2 commit=1 log=1@1,2@3: n1 has been restarted with this on its disk. */
function given(it: Member, words: readonly string[], session: Session): void {
  const field = (key: string) => words.find((word) => word.startsWith(`${key}=`))?.slice(key.length + 1);
  const vote = field("vote");
  it.disk.hardState = {
    term: Number(field("term") ?? 0),
    vote: vote === undefined ? NONE : idOf(vote),
    commit: Number(field("commit") ?? 0),
  };
  it.disk.synced = undefined;
  it.disk.entries = field("log")?.split(",").filter(Boolean).map(parseEntry) ?? [];
  crash(it);
  start(session.cluster, it);
}

/** bootstrap 3: a new cluster whose log begins, on every member, with the entries that add its members. */
function bootstrap(session: Session, [size = ""]: readonly string[]): void {
  const ids = Array.from({ length: Number(size) }, (_, at) => BigInt(at + 1));
  for (const id of ids) addMember(session.cluster, configOf(session, id), bootstrapDisk(ids));
}

function member({ cluster }: Session, name: string): Member {
  return memberOf(cluster, idOf(name));
}

function setAuto(it: Member, what: string, value: boolean): void {
  if (what === "disk") it.autoPersist = value;
  else if (what === "apply") it.autoApply = value;
  else if (what === "reads") it.autoRead = value;
  else if (what === "news") it.autoTell = value;
  else throw new Error(`slow or fast what? ${what}`);
}

/**
 * Takes what is underway on a link ("n1->n2") or to a member ("n2"), all kinds or the one named after it. Or takes one message
 * that is spelled out ("n1@1 -> n2 MsgHeartbeat commit=1").
 */
function take({ cluster }: Session, words: readonly string[]): Message[] {
  const [where = "", type] = words;
  if (type === "->") {
    const at = cluster.network.findIndex((message) => showMessage(message) === words.join(" "));
    if (at < 0) throw new Error("no such message is underway");
    return cluster.network.splice(at, 1);
  }
  const [first = "", second] = where.split("->");
  const matches = (m: Message) =>
    (second === undefined ? m.to === idOf(first) : m.from === idOf(first) && m.to === idOf(second)) &&
    (type === undefined || m.type === type);
  const taken = cluster.network.filter(matches);
  cluster.network = cluster.network.filter((m) => !matches(m));
  return taken;
}

const MANY_MESSAGES = 10_000;

function deliverAll({ cluster }: Session): void {
  for (let n = 0; n < MANY_MESSAGES; n++) {
    const message = cluster.network.shift();
    if (message === undefined) return;
    deliver(cluster, message);
  }
  throw new Error("the members do not stop talking");
}
