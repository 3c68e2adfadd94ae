import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFailed, onTestFinished } from "vitest";
import { rpcs } from "../../../proto/generated/services.ts";
import { reconnecting } from "../../support/agreement.ts";
import { Cluster, freePlaces, MemberProcess, memberAt, type Place } from "../../support/cluster.ts";
import { until } from "../../support/until.ts";

export const TOKEN = "a-token-of-this-test";
export const TIMING = ["--heartbeat-interval=50", "--election-timeout=500"];
export const peerUrlOf = ({ peer }: Place): string => `http://127.0.0.1:${peer}`;

/** Places for the members m1 to m6, of which the first ones are the initial members. Everything ends with the test. */
export async function joinCluster(initialMembers = 3) {
  const directory = await mkdtemp(join(tmpdir(), "quorate-join-"));
  await writeFile(join(directory, "token"), `${TOKEN}\n`);
  const places = await freePlaces(6);
  const cluster = new Cluster([], directory);
  onTestFinished(() => cluster.destroy());
  onTestFailed(() => {
    for (const { name, log } of cluster.members)
      console.error(
        `${name}:\n${log
          .split("\n")
          .slice(1)
          .filter((line) => !line.includes(`"peer/`))
          .slice(-10)
          .join("\n")}`,
      );
  });
  const joinFlags = [
    `--join=${places.slice(0, initialMembers).map(peerUrlOf)}`,
    `--join-token-file=${directory}/token`,
  ];
  /** Starts a process at the place with this number, from 1 on. `name` also chooses the data directory. */
  const start = (
    number: number,
    extra: readonly string[] = [],
    name = `m${number}`,
    program?: string,
  ): MemberProcess => {
    const { dataDir, clientPort, peerPort, flags } = memberAt(
      directory,
      { ...(places[number - 1] as Place), name },
      "",
    );
    const all = [...flags.filter((flag) => !flag.startsWith("--initial-cluster")), ...joinFlags, ...TIMING, ...extra];
    const member = new MemberProcess(name, dataDir, clientPort, peerPort, all, program);
    cluster.include(member);
    member.start();
    return member;
  };
  const list = async (at: MemberProcess) =>
    (await reconnecting(() => cluster.client(at).unary(rpcs.ClusterMemberList, { linearizable: true }))).members;
  return {
    cluster,
    places,
    joinFlags,
    start,
    list,
    /** Starts m1 to m3, and writes a key. */
    async startThree(extra: readonly string[] = []) {
      const members = [start(1, extra), start(2, extra), start(3, extra)] as const;
      await cluster.ready([...members]);
      await cluster.client(members[0]).put("key", "value");
      return members;
    },
    async expectKey(...members: MemberProcess[]) {
      for (const member of members) {
        await readiness(member, /^ok/);
        expect(await reconnecting(() => cluster.client(member).text("key"))).toBe("value");
      }
    },
    voters: async (at: MemberProcess) =>
      (await list(at))
        .map(({ name, isLearner }) => (isLearner ? `${name} (learner)` : name))
        .sort()
        .join(),
    idOf: async (name: string, at: MemberProcess) => (await list(at)).find((each) => each.name === name)?.ID ?? 0n,
  };
}

export async function loseDisk(...members: MemberProcess[]): Promise<void> {
  await Promise.all(members.map((member) => member.kill()));
  for (const { dataDir } of members) await rm(dataDir, { recursive: true });
}

/** Waits until the body of /readyz matches. */
export async function readiness(member: MemberProcess, expected: RegExp): Promise<void> {
  let body = "";
  const matches = async (): Promise<boolean> => {
    body = await fetch(`http://${member.endpoint}/readyz`).then((response) => response.text(), String);
    return expected.test(body);
  };
  await until(`${expected}`, matches).catch(() => expect(body).toMatch(expected));
}
