import { expect } from "vitest";
import { type Change, CompactedError, isMissing, put, remove } from "../../src/client/exports.ts";
import { describeClients } from "./clusters.ts";

describeClients("watches", (test) => {
  test("a watch returns every change after it was opened, in order", async ({ db }) => {
    const { revision } = await db.put("p/a", "0");
    await using live = await db.watch({ prefix: "p/" }, { withPrevious: true });
    await db.put("p/a", "1");
    await db.transaction().if(isMissing("p/b")).do(put("p/b", "2"), remove("p/a")).commit();
    const seen: Change<string>[] = [];
    for await (const change of live) if (seen.push(change) === 3) break;
    expect(seen).toMatchObject([
      { type: "put", key: "p/a", value: "1", previous: { value: "0" }, modRevision: revision + 1 },
      { type: "put", key: "p/b", value: "2", modRevision: revision + 2 },
      { type: "delete", key: "p/a", previous: { value: "1" }, modRevision: revision + 2 },
    ]);

    await using past = await db.watch({ prefix: "p/" }, { after: revision - 1, only: "put" });
    const puts: unknown[] = [];
    for await (const change of past) if (puts.push(change.type === "put" && change.value) === 3) break;
    expect(puts).toEqual(["0", "1", "2"]);
  });

  test("a watch of compacted history throws an error that says where the history begins", async ({ db }) => {
    const { revision } = await db.put("p/a", "1");
    await db.put("p/a", "2");
    await db.cluster.compact(revision + 1);
    const read = async (): Promise<void> => {
      for await (const _ of await db.watch({ prefix: "p/" }, { after: revision - 1 })) throw new Error("a change came");
    };
    await expect(read()).rejects.toThrow(CompactedError);
    await expect(read()).rejects.toMatchObject({ reason: "compacted", compactRevision: revision + 1 });
  });

  test("nothing is lost, repeated or out of order while members are killed", async ({ db, cluster }) => {
    await using watch = await db.watch({ prefix: "p/" });
    let isOver = false;
    const revisions: number[] = [];
    const write = async (key: string): Promise<void> => {
      // A put that may have been applied is repeated, so the watch can see it twice, at two revisions.
      while (!isOver) revisions.push((await db.put(key, "", { repeat: true })).revision);
    };
    const writers = Array.from({ length: 10 }, (_, i) => write(`p/${i}`));
    const seen: Change<string>[] = [];
    const read = (async () => {
      for await (const change of watch) if (seen.push(change) > 0 && change.key === "p/end") break;
    })();
    for (let round = 0; round < 3; round++) {
      const leader = await cluster.leader();
      await leader.kill();
      leader.start();
      const before = revisions.length;
      await expect.poll(() => revisions.length, { timeout: 60_000 }).toBeGreaterThan(before + 100);
    }
    isOver = true;
    await Promise.all(writers);
    await db.put("p/end", "");
    await read;

    const numbers = seen.map(({ modRevision }) => modRevision);
    expect(numbers).toEqual([...new Set(numbers)].sort((a, b) => a - b));
    expect(revisions.filter((revision) => !numbers.includes(revision))).toEqual([]);
  });
});
