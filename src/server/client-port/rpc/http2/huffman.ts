import { EOS, HUFFMAN_CODE_BITS } from "./hpack-tables.ts";
import { ConnectionError, ErrorCode } from "./protocol.ts";

/**
 * The decoder is a state machine that reads four bits per step. A state is an inner node of the code's tree. The
 * shortest code has five bits, so a step emits at most one symbol.
 *
 * An entry is `next state << 10 | symbol << 1 | emits`, or INVALID. It is 0 until its first use, because computing all of them
 * would take longer than the few headers of a command.
 */
const INVALID = -1;
const STEPS = 16;

interface Machine {
  readonly nodes: readonly Node[];
  readonly entries: Int32Array;
  /** The states in which a string may end: behind a symbol, or within the most significant bits of EOS (§5.2). */
  readonly final: Uint8Array;
}

const machine = buildMachine();

/** Returns the largest possible size of the decoded string. */
export function decodedBound(encodedBytes: number): number {
  return Math.floor((encodedBytes * 8) / 5) + 1;
}

/**
 * Decodes input[start, end) to `out`, which must have room for `decodedBound`. Returns the number of bytes written.
 * Throws a ConnectionError if the input is invalid.
 */
export function decodeHuffman(input: Buffer, start: number, end: number, out: Buffer): number {
  const { entries, final } = machine;
  let state = 0;
  let length = 0;
  for (let at = start; at < end; at++) {
    const byte = input[at] as number;
    let entry = entries[state * STEPS + (byte >>> 4)] || newEntry(state, byte >>> 4);
    if (entry === INVALID) throw invalid();
    if ((entry & 1) !== 0) out[length++] = entry >>> 1;
    entry = entries[(entry >>> 10) * STEPS + (byte & 15)] || newEntry(entry >>> 10, byte & 15);
    if (entry === INVALID) throw invalid();
    if ((entry & 1) !== 0) out[length++] = entry >>> 1;
    state = entry >>> 10;
  }
  if (final[state] === 0) throw invalid();
  return length;
}

function newEntry(state: number, step: number): number {
  const entry = walk(machine.nodes, state, step);
  machine.entries[state * STEPS + step] = entry;
  return entry;
}

function invalid(): ConnectionError {
  return new ConnectionError(ErrorCode.compressionError, "invalid Huffman code");
}

/** A child is the number of an inner node, or the complement of a symbol. */
type Node = { readonly zero: number | undefined; readonly one: number | undefined };

/** The code is canonical: each level of the tree has its symbols in order, and then its inner nodes. The root is node 0. */
function buildMachine(): Machine {
  const levels = Array.from({ length: Math.max(...HUFFMAN_CODE_BITS) }, (): number[] => []);
  for (let symbol = 0; symbol <= EOS; symbol++) levels[(HUFFMAN_CODE_BITS[symbol] as number) - 1]?.push(~symbol);
  const nodes: Node[] = [];
  for (let level = levels.pop(); level !== undefined; level = levels.pop()) {
    for (let at = 0; at < level.length; at += 2) {
      // A tree with 257 symbols has 256 inner nodes.
      const number = EOS - nodes.push({ zero: level[at], one: level[at + 1] });
      levels.at(-1)?.push(number);
    }
  }
  nodes.reverse();
  return { nodes, entries: new Int32Array(nodes.length * STEPS), final: finalStates(nodes) };
}

function walk(nodes: readonly Node[], state: number, step: number): number {
  let at = state;
  let emitted = 0;
  for (let bit = 3; bit >= 0; bit--) {
    const next = (step >>> bit) & 1 ? nodes[at]?.one : nodes[at]?.zero;
    if (next === undefined || next === ~EOS) return INVALID;
    if (next < 0) {
      emitted = (~next << 1) | 1;
      at = 0;
    } else at = next;
  }
  return (at << 10) | emitted;
}

function finalStates(nodes: readonly Node[]): Uint8Array {
  const final = new Uint8Array(nodes.length);
  let at: number | undefined = 0;
  // Padding has at most seven bits.
  for (let bits = 0; bits < 8 && at !== undefined && at >= 0; bits++) {
    final[at] = 1;
    at = nodes[at]?.one;
  }
  return final;
}
