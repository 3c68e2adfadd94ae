import { describe, expect, it } from "vitest";
import { DecodeError } from "../../../proto/codec.ts";
import type { Message } from "../../../raft/types.ts";
import type { FrameDecoder } from "../../../src/server/peer/frames.ts";
import { messageDecoder, messageEncoder } from "../../../src/server/peer/message-frames.ts";
import { MAX_MESSAGE_ENTRIES } from "../../../src/server/peer/message-size.ts";
import { msgAppDecoder, msgAppEncoder } from "../../../src/server/peer/msgapp-frames.ts";
import { createRandom } from "../../support/random.ts";
import { append, heartbeat } from "./harness.ts";

const MAX = 512 * 1024 * 1024;

function decodeIn(decoder: FrameDecoder, pieces: readonly Buffer[]): readonly Message[] {
  const messages: Message[] = [];
  for (const piece of pieces) decoder.push(piece, messages);
  return messages;
}

/**
 * Splits the input at each position, and into single bytes. Overwrites each piece afterwards, because messages must not
 * contain views of it.
 */
function everyCut(bytes: Buffer, decoder: () => FrameDecoder, expected: readonly Message[]): void {
  for (let cut = 0; cut <= bytes.length; cut++) {
    const messages: Message[] = [];
    const into = decoder();
    for (const piece of [Buffer.from(bytes.subarray(0, cut)), Buffer.from(bytes.subarray(cut))]) {
      into.push(piece, messages);
      piece.fill(0xff);
    }
    expect(messages).toEqual(expected);
  }
  const single = [...bytes].map((byte) => Buffer.of(byte));
  expect(decodeIn(decoder(), single)).toEqual(expected);
}

// MsgVote from 2 to 1 in term 5, with the last entry (7, 4), encoded by hand.
const VOTE = "0805" + "1001" + "1802" + "2005" + "2804" + "3007" + "4000" + "5000" + "5800" + "6800";
const VOTE_MESSAGE: Message = {
  type: "MsgVote",
  from: 2n,
  to: 1n,
  term: 5,
  index: 7,
  logTerm: 4,
  transfer: false,
};
const BEAT = "0808" + "1000" + "1800" + "2000" + "2800" + "3000" + "4000" + "5000" + "5800" + "6800";

describe("the message codec", () => {
  const bytes = Buffer.from(
    `${"0000000000000014"}${VOTE}${"0000000000000014"}${BEAT}${"0000000000000014"}${VOTE}`,
    "hex",
  );

  it("encodes the expected bytes", () => {
    expect(messageEncoder().encode([VOTE_MESSAGE]).toString("hex")).toBe(`0000000000000014${VOTE}`);
    expect(messageEncoder().linkHeartbeat.toString("hex")).toBe(`0000000000000014${BEAT}`);
  });

  it("decodes the input in any pieces, and skips link heartbeats", () => {
    everyCut(bytes, () => messageDecoder(MAX), [VOTE_MESSAGE, VOTE_MESSAGE]);
  });

  it("refuses a length above the limit before the data arrives", () => {
    expect(() => decodeIn(messageDecoder(19), [Buffer.from("0000000000000014", "hex")])).toThrow(DecodeError);
    expect(() => decodeIn(messageDecoder(MAX), [Buffer.from("ffffffffffffffff", "hex")])).toThrow(DecodeError);
    expect(decodeIn(messageDecoder(20), [bytes])).toHaveLength(2);
  });

  it("does not allocate memory for data that was only announced", () => {
    const before = process.memoryUsage().arrayBuffers;
    const decoders = Array.from({ length: 20 }, () => {
      const decoder = messageDecoder(MAX);
      decodeIn(decoder, [Buffer.from("0000000010000000aa", "hex")]);
      return decoder;
    });
    expect(process.memoryUsage().arrayBuffers - before).toBeLessThan(40 * 1024 * 1024);
    expect(decoders).toHaveLength(20);
  });

  it("returns the messages before an invalid frame", () => {
    const messages: Message[] = [];
    const bad = Buffer.concat([bytes, Buffer.from("0000000000000002ffff", "hex")]);
    expect(() => messageDecoder(MAX).push(bad, messages)).toThrow(DecodeError);
    expect(messages).toEqual([VOTE_MESSAGE, VOTE_MESSAGE]);
  });

  it("decodes a message that is much larger than a piece", () => {
    const large: Message = {
      type: "MsgProp",
      from: 2n,
      to: 1n,
      term: 0,
      entries: [{ type: 0, data: Buffer.alloc(5_000_000, 7) }],
    };
    const encoded = messageEncoder().encode([heartbeat(2n, 1n, 1), large, heartbeat(2n, 1n, 2)]);
    const pieces: Buffer[] = [];
    for (let at = 0; at < encoded.length; at += 65_521) pieces.push(encoded.subarray(at, at + 65_521));
    const got = decodeIn(messageDecoder(MAX), pieces);
    expect(got.map(({ type }) => type)).toEqual(["MsgHeartbeat", "MsgProp", "MsgHeartbeat"]);
    expect(messageEncoder().encode(got).equals(encoded)).toBe(true);
  });
});

describe("the msgapp codec", () => {
  // MsgApp from 2 to 1 in term 5 with previous entry (0, 0), one entry (1, 5) "x", and commit index 0, as a full
  // message. Then one with entries only.
  const ENTRY_1 = "0800" + "1005" + "1801" + "220178";
  const FIRST = `0803100118022005280030003a09${ENTRY_1}4000500058006800`;
  const full = `02000000000000001f${FIRST}`;
  const ENTRY_2 = "0800" + "1005" + "1802" + "220179";
  const ENTRY_3 = "0801" + "1005" + "1803" + "22017a";
  const goesOn = `010000000000000002${"0000000000000009"}${ENTRY_2}${"0000000000000009"}${ENTRY_3}${"0000000000000001"}`;
  const commitOnly = `010000000000000000${"0000000000000003"}`;
  const base = { type: "MsgApp", from: 2n, to: 1n, term: 5 } as const;
  const messages: readonly Message[] = [
    { ...base, index: 0, logTerm: 0, entries: [{ type: 0, term: 5, index: 1, data: Buffer.from("x") }], commit: 0 },
    {
      ...base,
      index: 1,
      logTerm: 5,
      entries: [
        { type: 0, term: 5, index: 2, data: Buffer.from("y") },
        { type: 1, term: 5, index: 3, data: Buffer.from("z") },
      ],
      commit: 1,
    },
    { ...base, index: 3, logTerm: 5, entries: [], commit: 3 },
  ];
  const bytes = Buffer.from(full + goesOn + commitOnly, "hex");

  it("encodes the expected bytes, for all messages at once or one at a time", () => {
    expect(msgAppEncoder().encode(messages).toString("hex")).toBe(bytes.toString("hex"));
    const encoder = msgAppEncoder();
    expect(Buffer.concat(messages.map((message) => encoder.encode([message])))).toEqual(bytes);
    expect(encoder.linkHeartbeat.toString("hex")).toBe("00");
  });

  it("decodes the input in any pieces, with link heartbeats in between", () => {
    everyCut(Buffer.from(`00${full}0000${goesOn}${commitOnly}00`, "hex"), () => msgAppDecoder(MAX, 2n, 1n), messages);
  });

  it("encodes a full message if it does not continue from the previous one", () => {
    const encoder = msgAppEncoder();
    const types = [
      append(2n, 1n, 10, 2),
      append(2n, 1n, 12, 1),
      append(2n, 1n, 14, 1),
      append(2n, 1n, 12, 3),
      { ...append(2n, 1n, 15, 0), term: 6 } as Message,
      { ...append(2n, 1n, 15, 0), term: 6, logTerm: 6 } as Message,
    ].map((message) => encoder.encode([message])[0]);
    expect(types).toEqual([2, 1, 2, 2, 2, 1]);
  });

  it("decodes what it has encoded, for random messages in random pieces", () => {
    const random = createRandom(12_345).below;
    const sent: Message[] = [];
    let index = 0;
    for (let i = 0; i < 400; i++) {
      if (random(10) === 0) index = random(1_000);
      const count = random(4);
      sent.push(append(2n, 1n, index, count, random(8) === 0 ? random(200_000) : random(300)));
      index += count;
    }
    const encoder = msgAppEncoder();
    const stream = Buffer.concat(sent.map((message) => encoder.encode([message])));
    const decoder = msgAppDecoder(MAX, 2n, 1n);
    const got: Message[] = [];
    for (let at = 0; at < stream.length; ) {
      const length = 1 + random(random(2) === 0 ? 40 : 70_000);
      decoder.push(Buffer.from(stream.subarray(at, at + length)), got);
      at += length;
    }
    expect(got.length).toBe(sent.length);
    expect(messageEncoder().encode(got).equals(messageEncoder().encode(sent))).toBe(true);
  });

  it.each([
    ["an unknown frame type", "03"],
    ["entries before the first full message", goesOn],
    ["a full message over the limit", "020000000000100001"],
    ["an entry count over the limit", "010000000000100000"],
    ["an entry over the limit", `${full}010000000000000001${"0000000000100001"}`],
    ["an entry shorter than it says", `${full}010000000000000001${"000000000000000a"}${ENTRY_2}000000000000000001`],
    ["entries that do not follow", `${full}010000000000000001${"0000000000000009"}${ENTRY_3}${"0000000000000001"}`],
    ["another message than MsgApp", `020000000000000014${VOTE}`],
  ])("refuses %s", (_, hex) => {
    expect(() => decodeIn(msgAppDecoder(1024 * 1024, 2n, 1n), [Buffer.from(hex, "hex")])).toThrow(DecodeError);
  });
});

it("no stream accepts a message with so many entries that they would fill the heap", () => {
  const crowded = append(2n, 1n, 1, MAX_MESSAGE_ENTRIES + 1, 0);
  const decodeAppends = (...messages: Message[]) =>
    decodeIn(msgAppDecoder(MAX, 2n, 1n), [msgAppEncoder().encode(messages)]);
  expect(() => decodeIn(messageDecoder(MAX), [messageEncoder().encode([crowded])])).toThrow("too many");
  expect(() => decodeAppends(crowded)).toThrow("too many");
  expect(() => decodeAppends(append(2n, 1n, 0, 1, 0), crowded)).toThrow("entry count");
});
