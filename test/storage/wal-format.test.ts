import { expect, test } from "vitest";
import { encode } from "../../proto/codec.ts";
import * as walpb from "../../proto/generated/walpb.ts";
import { crc32c } from "../../storage/crc32c.ts";
import { RecordWriter } from "../../storage/wal/wal-record.ts";
import {
  BY_ETCD,
  batch,
  entries,
  entry,
  FIRST_SEGMENT,
  framesIn,
  METADATA,
  newLog,
  open,
  segmentPaths,
  state,
  summary,
  WAL,
} from "./wal-fixtures.ts";

test("writes the same bytes as etcd", () => {
  const nodeID = 443629905751424238n;
  const records = framesIn(BY_ETCD);
  expect(records.map(({ type }) => type)).toEqual([4, 1, 5, 2, 3, 2, 3]);

  const dataOf = (i: number): Buffer => BY_ETCD.subarray(records[i]?.dataStart, records[i]?.dataEnd);
  const again = new RecordWriter(0);
  again.seed();
  again.metadata(dataOf(1));
  again.snapshot(encode(walpb.Snapshot, walpb.Snapshot.create()));
  again.entry({ type: 1, term: 1, index: 1, data: dataOf(3).subarray(8) });
  again.hardState(state(1, 1));
  again.entry(entry(2, 2, ""));
  again.hardState(state(2, 2, nodeID));
  expect(again.bytes.toString("hex")).toBe(BY_ETCD.toString("hex"));
});

test("the first segment and a batch have the expected bytes", async () => {
  const { disk, wal } = await newLog(batch([entry(1, 1, "hello")], state(1, 1)));
  const before = disk.peek(FIRST_SEGMENT);
  expect(before.length).toBe(4096);
  expect(framesIn(before).map(({ type }) => type)).toEqual([4, 1, 5, 2, 3, 4]);
  const { end = 0, crc = 0 } = framesIn(before).at(-1) ?? {};

  // The log ends with a mark, so this batch has none. The next one has.
  await wal.append(batch([entry(2, 1, "x")]));
  await wal.append(batch([], state(1, 2), false));
  const second = Buffer.from("0800100118022201 78".replaceAll(" ", ""), "hex");
  const crc2 = crc32c(second, crc);
  const third = Buffer.from("080110001802", "hex");
  const crc3 = crc32c(third, crc2);
  const expected = Buffer.concat([
    frame(`0802 10${varint(crc2)} 1a09 ${second.toString("hex")}`),
    frame(`0804 10${varint(crc2)}`),
    frame(`0803 10${varint(crc3)} 1a06 ${third.toString("hex")}`),
  ]);
  // Only zeros follow.
  expect(disk.peek(FIRST_SEGMENT).toString("hex", end)).toBe(Buffer.concat([expected], 4096 - end).toString("hex"));
});

test("a segment begins with a crc record, the metadata, the hard state and a mark", async () => {
  const { disk, wal } = await newLog(batch([], state(3, 0, 9n)));
  for (let i = 1; i <= 10; i++) await wal.append(batch(entries(i, 1, 3, 1000)));
  const paths = await segmentPaths(disk);
  const names = [0, 4, 7, "a"].map((index, sequence) => `000000000000000${sequence}-000000000000000${index}.wal`);
  expect(paths).toEqual(names.map((name) => `${WAL}/${name}`));
  let crc = 0;
  for (const path of paths) {
    const found = framesIn(disk.peek(path));
    expect(found[0]).toMatchObject({ type: 4, crc });
    if (path !== FIRST_SEGMENT) expect(found.slice(0, 4).map(({ type }) => type)).toEqual([4, 1, 3, 4]);
    crc = found.at(-1)?.crc ?? 0;
  }
});

test("data and terms of entries of all types survive a restart", async () => {
  const all = [entry(1, 1, ""), { ...entry(2, 1, "conf"), type: 1 as const }, entry(3, 2 ** 40, Buffer.alloc(3000, 7))];
  const hardState = state(2 ** 40, 3, 0xffff_ffff_ffff_fffen);
  const { disk } = await newLog(batch(all, hardState));
  const replay = await open(disk);
  expect(summary(replay)).toEqual(summary({ entries: all, hardState }));
  expect(replay.wal.metadata).toEqual(METADATA);
  expect(replay.start).toEqual({ index: 0, term: 0 });
});

/** Encodes a frame by hand: 8 bytes of length, the record, and zeros up to a multiple of 8. */
function frame(hex: string): Buffer {
  const record = Buffer.from(hex.replaceAll(" ", ""), "hex");
  const padding = (8 - (record.length % 8)) % 8;
  const length = Buffer.alloc(8);
  length.writeUInt32LE(record.length);
  length[7] = padding === 0 ? 0 : 0x80 | padding;
  return Buffer.concat([length, record, Buffer.alloc(padding)]);
}

function varint(value: number): string {
  const bytes: number[] = [];
  let rest = value;
  for (; rest >= 0x80; rest = Math.floor(rest / 128)) bytes.push((rest & 0x7f) | 0x80);
  return Buffer.from([...bytes, rest]).toString("hex");
}
