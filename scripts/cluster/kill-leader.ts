import { spawnSync } from "node:child_process";
import { realpathSync } from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";
import { clusterMembers } from "./cluster-file.ts";
import { answersRead, findLeader, type Reachable } from "./find-leader.ts";

const USAGE = `Usage: scripts/kill-leader.sh [--local [--data-dir DIR] | --compose] [--force] [--json]

Kills the leader of the cluster that runs here (SIGKILL: no goodbye) and says how long the others were without one.
  --local      the cluster of npm start, which starts the member again after 5 s
  --compose    the cluster of docker compose up
  --data-dir   where the members of npm start keep their data (data, beside this folder's README)
  --force      also when the others are no majority then
  --json       one line of JSON instead of text
Without --local or --compose: the one that runs.`;

/** The time limit for the election, far longer than necessary, for busy machines. */
const ELECTION_LIMIT_MS = 60_000;

interface Killable extends Reachable {
  readonly runs: boolean;
  kill(): void;
  /** How the member comes back, for the user. */
  readonly comeback: string;
}

class Refusal extends Error {}

const root = realpathSync(join(dirname(fileURLToPath(import.meta.url)), "..", "..", ".."));

try {
  process.exitCode = await killLeader(process.argv.slice(2));
} catch (error) {
  if (!(error instanceof Refusal)) throw error;
  process.stderr.write(`${error.message}\n`);
  process.exitCode = 1;
}

type Flags = ReturnType<typeof parseFlags>;

function parseFlags(args: string[]) {
  const on = { type: "boolean", default: false } as const;
  const { values } = parseArgs({
    args,
    options: {
      local: on,
      compose: on,
      "data-dir": { type: "string" },
      force: on,
      json: on,
      help: { ...on, short: "h" },
    },
  });
  const local = values.local || values["data-dir"] !== undefined;
  if (values.compose && local) throw new Error("--compose does not go with --local or --data-dir");
  return { ...values, local };
}

async function killLeader(argv: string[]): Promise<number> {
  let flags: Flags;
  try {
    flags = parseFlags(argv);
  } catch (error) {
    process.stderr.write(`${error instanceof Error ? error.message : String(error)}\n\n${USAGE}\n`);
    return 2;
  }
  if (flags.help) {
    process.stdout.write(`${USAGE}\n`);
    return 0;
  }
  const all = findMembers(flags);
  const members = all.filter(({ runs }) => runs);
  if (all.length > 1 && !flags.force && 2 * (members.length - 1) <= all.length) {
    const down = all.filter(({ runs }) => !runs).map(({ name }) => name);
    const why = down.length === 0 ? `there are only ${all.length} members` : `${down.join(" and ")} is down already`;
    throw new Refusal(`${why}: without the leader, too, no majority would be left. --force does it nonetheless`);
  }
  const before = await findLeader(members, 5_000);
  if (before === undefined) throw new Refusal("no member leads: have a quorum of members running, then try again");
  const others = members.filter((member) => member.name !== before.name);
  const killedAt = performance.now();
  before.kill();
  const say = (text: string, json?: object): void => {
    const line = flags.json ? JSON.stringify(json) : text;
    if (line !== undefined) process.stdout.write(`${line}\n`);
  };
  say(`killed ${before.name}, the leader of term ${before.term}`);
  if (others.length === 0) {
    say(`it was the only member that ran; ${before.comeback}`, { killed: before.name });
    return 0;
  }
  const { name: leader, term } = await nextLeader(others, before.term);
  const seconds = Number(((performance.now() - killedAt) / 1000).toFixed(3));
  const result = { killed: before.name, leader, term, seconds };
  say(`${leader} leads term ${term} and answers after ${seconds} s\n${before.comeback}`, result);
  return 0;
}

async function nextLeader(others: readonly Killable[], oldTerm: number) {
  const deadline = Date.now() + ELECTION_LIMIT_MS;
  while (Date.now() < deadline) {
    const leader = await findLeader(others, deadline - Date.now());
    if (leader !== undefined && leader.term > oldTerm && (await answersRead(leader))) return leader;
  }
  throw new Refusal(
    `the others elected no leader within ${ELECTION_LIMIT_MS / 1000} s: do ${others.map((m) => m.name).join(" and ")} run?`,
  );
}

function findMembers(flags: Flags): readonly Killable[] {
  const local = flags.compose ? [] : localMembers(flags["data-dir"] ?? join(root, "data"));
  const compose = flags.local ? [] : composeMembers(flags.compose);
  if (local.length > 0 && compose.length > 0) {
    throw new Refusal("a local and a compose cluster run here: say which with --local or --compose");
  }
  const members = local.length > 0 ? local : compose;
  if (members.length === 0) throw new Refusal("no cluster runs here: npm start, or docker compose up");
  return members;
}

function localMembers(dataDir: string): readonly Killable[] {
  return clusterMembers(dataDir).map(({ name, clientPort, pid, runs }) => ({
    name,
    clientPort,
    runs,
    kill: () => process.kill(pid, "SIGKILL"),
    comeback: `npm start starts ${name} again 5 s after it has stopped`,
  }));
}

/** Returns the containers of this directory's compose project, or of the one in COMPOSE_PROJECT_NAME. */
function composeMembers(wanted: boolean): readonly Killable[] {
  let lines: readonly string[];
  try {
    const label = (name: string): string => `{{.Label "com.docker.compose.${name}"}}`;
    const format = ["{{.Names}}", label("service"), label("project"), label("project.working_dir"), "{{.State}}"].join(
      "\t",
    );
    lines = docker("ps", "--all", "--filter", "label=com.docker.compose.service", "--format", format).split("\n");
  } catch (error) {
    // Without an engine there is no compose cluster. That is an error only if the user asked for one.
    if (wanted) throw error;
    return [];
  }
  const containers = lines
    .filter((line) => line !== "")
    .map((line) => {
      const [container = "", name = "", project = "", folder = "", state] = line.split("\t");
      return { container, name, project, folder, runs: state === "running" };
    })
    .filter(({ name }) => /^quorate\d+$/.test(name))
    .filter(({ project, folder }) =>
      process.env.COMPOSE_PROJECT_NAME === undefined ? isHere(folder) : project === process.env.COMPOSE_PROJECT_NAME,
    );
  const projects = [...new Set(containers.filter(({ runs }) => runs).map(({ project }) => project))];
  if (projects.length > 1) {
    throw new Refusal(`several compose projects run here: set COMPOSE_PROJECT_NAME to one of ${projects.join(", ")}`);
  }
  const [project] = projects;
  const members = containers.filter((each) => each.project === project);
  return members.map(({ container, name, runs }) => ({
    name,
    clientPort: runs ? Number(docker("port", container, "2379/tcp").trim().split(":").at(-1)) : 0,
    runs,
    kill: () => docker("kill", "--signal=KILL", container),
    comeback: `bring it back with: docker compose start ${name}`,
  }));
}

/** The label has the directory as it was entered, possibly with a symbolic link. */
function isHere(folder: string): boolean {
  try {
    return realpathSync(folder) === root;
  } catch {
    return false;
  }
}

/** Throws Refusal with the error of docker. */
function docker(...args: string[]): string {
  const { status, error, stdout, stderr } = spawnSync("docker", args, { encoding: "utf8" });
  if (error !== undefined) throw new Refusal(`cannot run docker: ${error.message}`);
  if (status !== 0) throw new Refusal(`docker ${args[0]}: ${stderr.trim()}`);
  return stdout;
}
