import { expect, test } from "vitest";
import type { Archive } from "../../../src/server/archive/archive.ts";
import { endBeyond } from "../../../src/server/archive/archived-end.ts";
import type { LineageRecord, Records } from "../../../src/server/archive/lineage.ts";
import { logPath, sealPath } from "../../../src/server/archive/objects.ts";

const [OWN, OTHER] = ["a".repeat(16), "b".repeat(16)];
const BRANCH = `branch-${OWN}-00000001`;
const [HERE, ELSEWHERE] = [["http://m1:2380"], ["http://staging:2380"]];

function running(history: string, peerUrls?: string[], more: Partial<LineageRecord> = {}): LineageRecord {
  return { history, event: "running", writer: "1-1", replaces: [], peerUrls, ...more };
}

/** `ends` has the last index of each timeline, which member 1 has written. The own log ends at 10. */
async function indexBeyond(ends: Record<string, number>, ...records: Records): Promise<number | undefined> {
  const seal = { checksum: "0".repeat(32), previous: "0", digest: 1, ageMs: 0, writer: "1-2", keys: "0" };
  const sealed = (timeline: string, index: number) => {
    const point = { index, revision: 7, time: 0, fingerprint: 1 };
    return { ...point, first: 1, path: logPath(timeline, 1, point), seal };
  };
  const paths = Object.entries(ends).flatMap(([timeline, index]) => {
    const [last, withoutObject] = [sealed(timeline, index), sealed(timeline, 500)];
    return [last.path, sealPath(last), sealPath(withoutObject)];
  });
  const list = async (folder: string, after = "") => {
    const names = paths.filter((path) => path.startsWith(`${folder}/`)).map((path) => path.slice(folder.length + 1));
    return { names: names.filter((name) => name > after), isLast: true };
  };
  const own = { timelineId: OWN, lastIndex: 10, peerUrls: HERE };
  return (await endBeyond({ list } as unknown as Archive, records, own))?.index;
}

test("only entries beyond the log count, also if an earlier release has written them", async () => {
  expect(await indexBeyond({ [OWN]: 10 }, running(OWN, HERE))).toBeUndefined();
  expect(await indexBeyond({ [OWN]: 11 }, running(OWN, HERE))).toBe(11);
  expect(await indexBeyond({ [OWN]: 11 }, running(OWN))).toBe(11);
});

test("a restored copy neither holds the cluster back nor hides its roll-back", async () => {
  const copy = running(OTHER, HERE, { replaces: [{ history: OWN, index: 20 }] });
  expect(await indexBeyond({ [OWN]: 10, [OTHER]: 99 }, running(OWN, HERE), copy)).toBeUndefined();
  expect(await indexBeyond({ [OWN]: 20, [OTHER]: 99 }, running(OWN, HERE), copy)).toBe(20);
});

test("the writes of a clone at other peer URLs do not count", async () => {
  const records = [running(OWN, HERE), running(OWN, ELSEWHERE), running(OWN, HERE, { writer: "2-1" })];
  expect(await indexBeyond({ [OWN]: 99 }, ...records)).toBeUndefined();
  expect(await indexBeyond({ [OWN]: 15, [BRANCH]: 20 }, ...records, running(BRANCH, HERE))).toBe(20);
});

test("beside a clone at the same peer URLs, the log must lack the end of each branch that is in use", async () => {
  const records = [running(OWN, HERE), running(BRANCH, HERE)];
  expect(await indexBeyond({ [OWN]: 10, [BRANCH]: 99 }, ...records)).toBeUndefined();
  expect(await indexBeyond({ [OWN]: 20, [BRANCH]: 99 }, ...records)).toBe(20);
  const choice = { history: BRANCH, event: "chosen", writer: "", replaces: [{ history: OWN, index: 10 }] };
  expect(await indexBeyond({ [OWN]: 10, [BRANCH]: 99 }, ...records, choice)).toBe(99);
});

test("a damaged register holds no member back, until the operator has chosen a timeline", async () => {
  const records = [running(OWN, HERE), undefined];
  expect(await indexBeyond({ [OWN]: 20 }, ...records)).toBeUndefined();
  expect(await indexBeyond({ [OWN]: 20 }, ...records, running(OWN, undefined, { event: "chosen" }))).toBe(20);
});
