/** The process of one row. It is the first of its namespace, so the members and clients end with it. */
import { appendFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { monitorEventLoopDelay } from "node:perf_hooks";
import { setTimeout as sleep } from "node:timers/promises";
import type { KeyValue } from "../../simulator/history.ts";
import { until } from "../../support/until.ts";
import { eventsOf, now } from "../events.ts";
import { appendHistory, type Call } from "../history.ts";
import type { MemberProcess } from "../member-process.ts";
import { namespacePlaces, output } from "../network.ts";
import { Balancer } from "./balancer.ts";
import {
  type Cell,
  COLUMNS,
  cellOf,
  entriesOf,
  FAULT_MS,
  GRACE_MS,
  missesOf,
  type Span,
  seconds,
  TTL_SECONDS,
  violationsOf,
} from "./cells.ts";
import type { ClientSettings } from "./clients/client.ts";
import { goClient } from "./clients/go.ts";
import { jsonClient } from "./clients/json.ts";
import { libraryClient } from "./clients/library.ts";
import { LASTING_FAULTS, type LastingFault } from "./faults.ts";
import { pairOf } from "./gateway.ts";
import { NOT_SET_UP, type RowResult, type RowSettings } from "./rows.ts";
import { insist, PATIENCE_MS, Trio } from "./trio.ts";
import { CALL_MS, keyValueOf, User, workUntil } from "./user.ts";

/** The watches at each member before the fault. A Go client has two. */
const WATCHES = COLUMNS.length + COLUMNS.filter(({ client }) => client === "Go").length;
/** The checkers then have enough to check, even if no call succeeds during the fault. */
const CALLS_BEFORE = 8;
/** The machine is too busy for a measurement if a call before the fault, or a pause of this process, takes so long. */
const STALL_MS = 750;
/** A time-to-live is a limit on time too, so a patient row has a longer one. */
const PATIENT_TTL_SECONDS = 30;
/** On a busy machine, the short timeout fails the probes of sound members, and the balancer then uses the faulty one too. */
const PROBE_TIMEOUT_MS = { timed: 1_000, patient: 5_000 };
/** Each user makes every kind of call in this time, and a large write. */
const PATIENT_SPAN_MS = 3_000;

const settings: RowSettings = JSON.parse(process.argv[2] ?? "");
const { directory, helpers, isPatient } = settings;
const fault: LastingFault = LASTING_FAULTS[settings.fault];

async function startMembers(): Promise<Trio> {
  const wrapper = fault.disks === "intercepted" ? [helpers.slowdisk, directory] : [];
  const trio = new Trio(directory, [...wrapper, settings.program], await namespacePlaces(3));
  for (const member of trio.members) {
    if (fault.disks === "small")
      await output("mount", "-t", "tmpfs", "-o", "size=256m,mode=700", "disk", member.dataDir);
    if (fault.isSilent) member.flags = [...member.flags, "--grpc-keepalive-min-time=1s"];
    member.release();
  }
  for (const member of trio.members) await insist(() => trio.gatewayOf(member).page("/readyz"));
  return trio;
}

/** Each column has one user at each member, so that no column escapes the fault by luck. */
async function startUsers(trio: Trio): Promise<User[]> {
  const balancer = new Balancer(trio, isPatient ? PROBE_TIMEOUT_MS.patient : PROBE_TIMEOUT_MS.timed);
  const open = {
    Go: (given: ClientSettings, user: User) => goClient(helpers.driven, given, user),
    library: libraryClient,
    JSON: (given: ClientSettings, user: User) => jsonClient(trio.trust, given, user),
  };
  const headers = await Promise.all(trio.members.map((member) => trio.headerAt(member)));
  const seats = COLUMNS.flatMap((column) => trio.members.map((member, home) => ({ ...column, member, home })));
  const opening = seats.map(async ({ name, client, route, member, home }) => {
    const user = new User(name, member.name);
    const given: ClientSettings = {
      ...(route === "balancer"
        ? { endpoints: [await balancer.open(member)], home: 0 }
        : { endpoints: trio.members.map(({ clientUrl }) => clientUrl), home }),
      homeId: headers[home]?.member_id ?? "",
      authorityFile: trio.authorityFile,
      key: name,
      ttlSeconds: isPatient ? PATIENT_TTL_SECONDS : TTL_SECONDS,
      detectsSilence: fault.isSilent === true,
    };
    return { user, client: await open[client](given, user) };
  });
  // The users of a column share a key, so none may write before all of them watch it.
  const opened = await Promise.all(opening);
  for (const [index, { user, client }] of opened.entries()) {
    user.start(client, index);
    await sleep(CALL_MS / seats.length);
  }
  const users = opened.map(({ user }) => user);
  const isGood = ({ outcome, from, until }: Call): boolean =>
    outcome.kind === "ok" && (isPatient || until - from < STALL_MS);
  const isServed = ({ calls, changes }: User): boolean =>
    changes.length > 0 && calls.length >= CALLS_BEFORE && calls.slice(-CALLS_BEFORE / 2).every(isGood);
  await until("all clients are served before the fault", () => users.every(isServed), PATIENCE_MS);
  balancer.balance();
  return users;
}

function cellsOf(trio: Trio, users: readonly User[], span: Span): Cell[] {
  const usersOf = (column: string): User[] => users.filter(({ key }) => key === column);
  return COLUMNS.map(({ name }) => cellOf(usersOf(name), trio.faultAt, span));
}

async function timedSpan({ faultAt }: Trio, users: readonly User[]): Promise<Span> {
  const span = { from: faultAt + GRACE_MS, until: faultAt + FAULT_MS };
  await workUntil(users, span.until);
  return span;
}

/** A lease was renewed if its remaining time has grown within one term. */
async function awaitRenewal(trio: Trio, user: User, witness: MemberProcess): Promise<void> {
  const gateway = trio.gatewayOf(witness);
  let before = { term: "", left: 0 };
  for (; now() < trio.faultAt + PATIENCE_MS; await sleep(1_000)) {
    const { header, TTL = 0 } = await insist(() => gateway.call("lease/timetolive", { ID: user.lease }));
    if (header.raft_term === before.term && Number(TTL) > before.left) return;
    if (Number(TTL) < 0) break;
    before = { term: header.raft_term, left: Number(TTL) };
  }
  user.onLoss("lease", "no renewal has reached the leader during the fault");
}

/** Returns the first span in which all users are served after all leases were renewed, or else the last that was tried. */
async function patientSpan(trio: Trio, users: readonly User[], witness: MemberProcess): Promise<Span> {
  await Promise.all(users.map((user) => awaitRenewal(trio, user, witness)));
  for (;;) {
    const span = { from: now(), until: now() + PATIENT_SPAN_MS };
    await workUntil(users, span.until);
    const isHopeless = now() > trio.faultAt + PATIENCE_MS || users.some(({ losses }) => losses.size > 0);
    if (isHopeless || cellsOf(trio, users, span).flatMap(missesOf).length === 0) return span;
  }
}

/** Reads what each revision has changed. */
async function journalAt(trio: Trio, member: MemberProcess): Promise<KeyValue[]> {
  const revision = Number((await trio.headerAt(member)).revision);
  const journal: KeyValue[] = [];
  const all = { key: btoa("\0"), range_end: btoa("\0"), start_revision: 1 };
  for await (const { events = [] } of trio.gatewayOf(member).watch(all)) {
    journal.push(...events.map(({ kv }) => keyValueOf(atob(kv.key), pairOf(kv))));
    if ((journal.at(-1)?.modRevision ?? 0) >= revision) break;
  }
  return journal;
}

function writeFailures({ faultAt }: Trio, users: readonly User[]): void {
  const write = (line: string): void => appendFileSync(join(directory, "failures.log"), `${line}\n`);
  for (const { name, calls, losses } of users) {
    for (const { request, outcome, from, until } of calls) {
      if (outcome.kind === "ok") continue;
      write(`${name}: ${request.kind} at ${seconds(from - faultAt)} took ${seconds(until - from)}: ${outcome.reason}`);
    }
    for (const [what, reason] of losses) write(`${name}: lost its ${what}: ${reason}`);
  }
}

/** The witness is a member without a fault. */
async function setUp() {
  const trio = await startMembers();
  const users = await startUsers(trio);
  const leader = await insist(() => trio.leader());
  const [follower, witness] = trio.members.filter((member) => member !== leader) as [MemberProcess, MemberProcess];
  const [victim, others] = settings.role === "leader" ? [leader, [follower, witness]] : [follower, [witness, leader]];
  const watchers = await trio.watchersAt(victim);
  if (watchers !== WATCHES) throw new Error(`${victim.name} has ${watchers} watches, instead of ${WATCHES}`);
  return { trio, users, leader, victim, others, witness };
}

async function measure(): Promise<RowResult> {
  const { trio, users, leader, victim, others, witness } = await setUp().catch((error) => {
    console.error(`${settings.name} could not be set up: ${error}`);
    process.exit(NOT_SET_UP);
  });
  const problems: string[] = [];
  let cells: Cell[] = [];
  let elections = 0;
  const last = async (): Promise<void> => {
    trio.faultAt = now();
    trio.note(`${victim.name}: ${fault.title}. The leader is ${leader.name}`);
    const stalls = monitorEventLoopDelay({ resolution: 100 });
    stalls.enable();
    const span = await (isPatient ? patientSpan(trio, users, witness) : timedSpan(trio, users));
    const stallMs = stalls.max / 1e6;
    if (!isPatient && stallMs > STALL_MS)
      problems.push(`the machine is too busy: clients stalled for ${seconds(stallMs)}`);
    cells = cellsOf(trio, users, span);
    elections = eventsOf(directory).filter((event) => event.kind === "leader" && event.at > trio.faultAt).length;
    writeFailures(trio, users);
    trio.note("the measurement ends");
  };
  if (!(await fault.run({ trio, victim, others, last }))) problems.push("the fault has not taken effect");

  // The other two members must have every acknowledged write.
  await Promise.all([victim.hold("SIGKILL"), ...users.map((user) => user.stop())]);
  const observed = users.map((user) => ({ ...user, name: user.name, changes: [...user.changes] }));
  const journal = await insist(() => journalAt(trio, witness));
  appendHistory(directory, "all", entriesOf(observed, journal));
  problems.push(...violationsOf(observed, journal));
  for (const event of eventsOf(directory)) {
    // A member may exit if its disk fails.
    if (event.kind === "problem" && !(fault.disks && event.text.startsWith(victim.name))) problems.push(event.text);
  }
  return { cells, problems, elections };
}

process.stdin.resume().on("end", () => process.exit(1));
writeFileSync(join(directory, "result.json"), JSON.stringify(await measure()));
process.exit(0);
