/** What the Live and Permissions pages read, without a browser: large amounts, and answers against real requests. */
import { beforeAll, expect, test, vi } from "vitest";
import { rpcs } from "../../../proto/generated/services.ts";
import type { Client } from "../../../src/client/client.ts";
import type { Connection } from "../../../src/client/connection.ts";
import { afterPrefix, wireRange } from "../../../src/client/key-range.ts";
import type { RequestError } from "../../../src/client/request-error.ts";
import { follow } from "../../../src/tools/cli/key-space/follow.ts";
import { type Batch, batches, type ChangesRequest } from "../../../src/tools/console/live/changes.ts";
import { Holders } from "../../../src/tools/console/live/holders.ts";
import { LeasedKeys } from "../../../src/tools/console/live/leased-keys.ts";
import { Directory } from "../../../src/tools/console/permissions/directory.ts";
import { ACTIONS } from "../../../src/tools/console/permissions/verdict.ts";
import { Random } from "../../simulator/random.ts";
import { quorate } from "../../support/cluster.ts";
import { until } from "../../support/until.ts";
import { describePrograms, oneMember } from "./servers.ts";

const ALL_KEYS = wireRange({ prefix: "" });
const { signal } = new AbortController();
const times = <Item>(count: number, make: (at: number) => Item): Item[] =>
  Array.from({ length: count }, (_, at) => make(at));

describePrograms("changes, leases and permissions", (binary) => {
  const site = oneMember(binary, ["--unsafe-no-fsync"]);
  const { connectAs } = site;
  let connection: Connection;
  let client: Client;

  /** Reads until the stream ends or has reached the present. */
  async function history({ prefix = "", ...request }: Partial<ChangesRequest> & { prefix?: string }): Promise<Batch[]> {
    const all: Batch[] = [];
    const whole = { text: "", limit: 200, isPage: false, ...request };
    for await (const batch of batches(connection, wireRange({ prefix }), whole, signal)) {
      all.push(batch);
      if (batch.position.revision >= batch.openedAt) break;
    }
    return all;
  }

  beforeAll(() => {
    ({ client, connection } = site);
  });

  test("a watch does not wait in silence at a cluster that returns with a lower revision", async () => {
    const { member } = site;
    const read = async (): Promise<void> => {
      for await (const { kind } of follow(connection, ALL_KEYS, { revision: 1_000_000, changes: 0 }, signal)) {
        if (kind !== "connected") continue;
        await member.kill();
        member.start();
      }
    };
    await expect(read()).rejects.toThrow("gone back to an earlier revision");
  });

  test("an election is reported only when its winner is known", async () => {
    const { member } = site;
    const own = connectAs("root");
    const call = own.call.bind(own);
    // First a member answers that is still voting, and then one that has not noticed the election.
    const early = [{ leader: 0n }, { leader: 1n, raftTerm: 1 }];
    vi.spyOn(own, "call").mockImplementation(async (rpc, ...rest) => ({
      ...((await call(rpc, ...rest)) as object),
      ...(rpc.path === rpcs.MaintenanceStatus.path && early.shift()),
    }));
    let isRestarted = false;
    const request = { text: "", limit: 1, isPage: false };
    for await (const { notices } of batches(own, ALL_KEYS, request, AbortSignal.timeout(60_000))) {
      const elected = notices.filter(({ kind }) => kind === "elected");
      if (elected.length > 0) return expect(elected).toMatchObject([{ leader: member.name }]);
      if (isRestarted) continue;
      isRestarted = true;
      await member.kill();
      member.start();
      // A watch gets responses about its progress only after its first revision.
      await client.put("elected", "", { repeat: true });
    }
    expect.unreachable();
  });

  test("a flood is counted exactly, and can be read in pages, also within one revision of several fragments", async () => {
    const keys = times(900, (at) => `flood/${String(at).padStart(4, "0")}${"k".repeat(5_000)}`);
    await Promise.all(keys.map((key) => client.put(key, "")));
    const { revision } = await client.delete({ prefix: "flood/" });
    const after = { revision: revision - 1, changes: 0 };
    const live = await history({ prefix: "flood/", after });
    expect(live.reduce((sum, { count }) => sum + count, 0)).toBe(900);
    expect(live.every(({ changes }) => changes.length <= 200)).toBe(true);
    const seen: string[] = [];
    for (let position = after; position.revision < revision; ) {
      const page = await history({ prefix: "flood/", after: position, limit: 400, isPage: true });
      seen.push(...page.flatMap(({ changes }) => changes.map(({ key }) => key.start.slice(0, 10))));
      position = (page.at(-1) as Batch).position;
    }
    expect(seen).toEqual(keys.map((key) => key.slice(0, 10)));
  });

  test("the history of values of 1 MB arrives in small responses, and the filter sees whole values", async () => {
    const { revision } = await client.put("large/start", "");
    for (let at = 0; at < 12; at++) await client.put("large/one", `${"v".repeat(1_000_000)}end ${at}.`);
    const after = { revision, changes: 0 };
    let inResponse = 0;
    for await (const step of follow(connection, wireRange({ prefix: "large/" }), after, signal)) {
      inResponse = step.kind === "change" ? inResponse + 1 : 0;
      // etcd does not split events that are ready before it has confirmed the watch.
      if (binary === quorate) expect(inResponse).toBeLessThan(5);
      if (step.position.revision === revision + 12) break;
    }
    const found = (await history({ prefix: "large/", text: "end 7.", after })).flatMap(({ changes }) => changes);
    expect(found).toMatchObject([
      { kind: "put", revision: revision + 8, value: { start: "v".repeat(120), size: 1_000_006 } },
    ]);
  });

  test("a position that the cluster has not reached is reported", async () => {
    const [first] = await history({ after: { revision: 1e9, changes: 0 } });
    expect(first?.notices).toMatchObject([{ kind: "rewound", from: 1e9 }]);
  });

  test("a page of many leases costs only the requests for its rows, and follows changes", async () => {
    await Promise.all(
      times(600, async (at) => {
        const { ID } = await connection.call(rpcs.LeaseLeaseGrant, { ID: BigInt(at + 1), TTL: 600 });
        if (at < 590)
          await client.put(`many/${String(at % 295).padStart(3, "0")}/${ID.toString(16)}`, "", { lease: ID });
      }),
    );
    let calls = 0;
    const counted = connectAs("root");
    const call = counted.call.bind(counted);
    counted.call = (...request) => {
      calls++;
      return call(...request);
    };
    const leased = new LeasedKeys(counted, [ALL_KEYS]);
    await leased.loaded;
    const holders = new Holders(counted, leased, signal);
    const last = await holders.leases({ text: "", offset: 9_000 });
    expect(last).toMatchObject({ total: 600, offset: 580 });
    expect(last.rows.map(({ keyCount }) => keyCount)).toEqual([...times(10, () => 1), ...times(10, () => 0)]);
    expect(calls).toBeLessThan(40);
    const line = () => holders.lines({ text: "many/007/", offset: 0 });
    const [holder, next] = (await line()).rows[0]?.places ?? [];
    await connection.call(rpcs.LeaseLeaseRevoke, { ID: BigInt(`0x${holder?.lease.id}`) });
    await until("the lock is passed on", async () => (await line()).rows[0]?.placeCount === 1);
    expect((await line()).rows[0]?.places).toMatchObject([{ key: next?.key }]);
    leased.close();
  });

  test("each answer about permissions is what the cluster does with a request of that user", async () => {
    const random = new Random("permissions");
    const pick = <Item>(items: readonly Item[]): Item => items[random.below(items.length)] as Item;
    const keys = ["\0", "a", "a\0", "a/", "a/x", "a0", "b", "b\xff", "c", "\xff"];
    const roles = times(8, (at) => `role${at}`);
    for (const name of roles) {
      await client.access.addRole(name);
      for (const key of times(3, () => pick(keys))) {
        const rangeEnd = pick(["", "\0", afterPrefix(key), ...keys.filter((other) => other > key)]);
        await connection.call(rpcs.AuthRoleGrantPermission, {
          name,
          perm: { permType: random.below(3), key, rangeEnd },
        });
      }
    }
    const users = new Map(times(10, (at) => [`user${at}`, times(at % 5, () => pick(roles))]));
    users.set("root", ["root"]).set("deputy", ["role0", "root"]);
    for (const [name, own] of users) {
      await client.access.addUser(name, "pw");
      for (const role of own) await client.access.giveRole(name, role);
    }
    const directory = new Directory(connection, "root", signal);
    expect(await directory.may("user0", "read", ALL_KEYS)).toMatchObject({ areUsersOn: false });
    await client.access.enable();
    const ranges = [ALL_KEYS, ...keys.flatMap((key) => ["", afterPrefix(key)].map((rangeEnd) => ({ key, rangeEnd })))];
    const outcomes = new Set<string>();
    for (const name of users.keys()) {
      const own = connectAs(name);
      const questions = ACTIONS.flatMap((action) => ranges.map((range) => ({ action, range })));
      const compare = async ({ action, range }: (typeof questions)[number]): Promise<void> => {
        const write = () => (range.rangeEnd === "" ? own.call(rpcs.KVPut, range) : own.call(rpcs.KVDeleteRange, range));
        const isDone = await (action === "read"
          ? own.call(rpcs.KVRange, { ...range, limit: 1, keysOnly: true })
          : write()
        ).then(
          () => true,
          (error: RequestError) => (error.reason === "permissionDenied" ? false : Promise.reject(error)),
        );
        const { verdict } = await directory.may(name, action, range);
        expect(
          [verdict?.isAllowed, verdict?.reason === "noRoles" ? false : verdict?.gaps.length === 0],
          JSON.stringify([name, action, range]),
        ).toEqual([isDone, isDone]);
        outcomes.add(`${verdict?.reason} ${isDone}`);
      };
      await Promise.all(questions.map(compare));
    }
    expect([...outcomes].sort()).toEqual(["noRoles false", "ranges false", "ranges true", "root true"]);
    const overview = await new Directory(connectAs("user1"), "user1", signal).overview();
    expect(overview).toMatchObject({ areUsersOn: true, seesAll: false, users: [{ name: "user1" }], roles: [{}] });
    expect((await directory.overview()).users).toHaveLength(users.size);
  });
});
