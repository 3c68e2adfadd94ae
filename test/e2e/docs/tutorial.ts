import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { type Cluster, startCluster } from "../../support/cluster.ts";
import { CommandSession, patient, run } from "../../support/etcdctl.ts";

/** Long enough for the next commands to start on a busy machine. */
const TTL_S = 4;

/** Tests etcd's tutorial with `program` and three members. `idOf` reads a lease's decimal id from JSON. */
export function testTutorial(program: string, idOf: (json: string) => Promise<string>): void {
  let cluster: Cluster;

  beforeAll(async () => {
    cluster = await startCluster(3);
  });
  afterAll(() => cluster?.destroy());

  async function ctl(...args: string[]): Promise<string> {
    const { code, stdout, stderr } = await run(program, [`--endpoints=${cluster.endpoints}`, ...patient, ...args]);
    expect(code, `${args.join(" ")}\n${stderr}`).toBe(0);
    return stdout;
  }

  function begin(...args: string[]): CommandSession {
    const session = new CommandSession(program, cluster.endpoints, args);
    onTestFinished(() => session.stop());
    return session;
  }

  test("put, get and delete of a JSON value, which all members serve", async () => {
    const value = '{"host":"10.0.0.7","port":8080,"tags":["a","ü"]}';
    expect(await ctl("put", "/services/web/1", value)).toBe("OK\n");
    expect(await ctl("get", "/services/web/1")).toBe(`/services/web/1\n${value}\n`);
    for (const client of cluster.clients) expect(await client.get("/services/web/1")).toMatchObject({ version: 1 });
    expect(await ctl("del", "--prefix", "/services/")).toBe("1\n");
  });

  test("a lease: grant, keep-alive, put, and the key is gone when it has expired", async () => {
    const granted = await ctl("lease", "grant", `${TTL_S}`, "--write-out=json");
    expect(JSON.parse(granted).TTL).toBe(TTL_S);
    const id = BigInt(await idOf(granted))
      .toString(16)
      .padStart(16, "0");

    const keepAlive = begin("lease", "keep-alive", id);
    expect(await ctl("put", "session", "alive", `--lease=${id}`)).toBe("OK\n");
    expect(await ctl("lease", "timetolive", id, "--keys")).toMatch(
      new RegExp(
        `^lease ${id} granted with TTL\\(${TTL_S}s\\), remaining\\(\\ds\\), attached keys\\(\\[session\\]\\)\n$`,
      ),
    );
    expect(await ctl("lease", "list")).toBe(`found 1 leases\n${id}\n`);
    // Four renewals take longer than the time-to-live.
    await keepAlive.until(/(keepalived with TTL[\s\S]*){4}/, 60_000);
    expect(await ctl("get", "session", "--print-value-only")).toBe("alive\n");
    await keepAlive.stop();

    await begin("watch", "session", "--rev=1").until("DELETE\nsession\n", 60_000);
    expect(await ctl("get", "session")).toBe("");
    expect(await ctl("lease", "timetolive", id)).toBe(`lease ${id} already expired\n`);
    expect(await ctl("lease", "list")).toBe("found 0 leases\n");
  });
}
