import { mkdtemp, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Cluster, freePlaces, MemberProcess, memberAt, startAll } from "../support/cluster.ts";

const VOTERS = 3;

/** Starts three voters and a replica, which is the last member. */
export async function startWithReplica(extraFlags: readonly string[]): Promise<Cluster> {
  const directory = await mkdtemp(join(tmpdir(), "quorate-replica-"));
  const tokenFile = join(directory, "token");
  await writeFile(tokenFile, "a-token-of-this-test");
  const places = await freePlaces(VOTERS + 1);
  const initialMembers = places.slice(0, VOTERS).map(({ peer }) => `http://127.0.0.1:${peer}`);
  const members = places.map((place, index) => {
    const { name, dataDir, flags } = memberAt(directory, place, "", extraFlags);
    return new MemberProcess(name, dataDir, place.client, place.peer, [
      ...flags.filter((flag) => !flag.startsWith("--initial-cluster")),
      `--join=${initialMembers}`,
      `--join-token-file=${tokenFile}`,
      `--replica=${index === VOTERS}`,
    ]);
  });
  return await startAll(new Cluster(members, directory));
}
