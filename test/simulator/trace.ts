/** The trace of a run: a hash, which must be the same for two runs of a seed, and the last lines. */
import type { Message } from "../../raft/types.ts";

export interface Line {
  readonly time: number;
  readonly who: string;
  readonly kind: string;
  readonly detail: string;
}

/** Sees more of a run than its hash covers. It must not change the run. */
export interface TraceObserver {
  /** Gets the lines of `note` and `say`. */
  line(line: Line): void;
  /** The fault that was just noted lasts until the returned function is called. */
  faultLasts(): () => void;
  /** `bytes` identifies the message when it arrives. */
  sent(sender: number, receiver: number, message: Message, bytes: Uint8Array): void;
  arrived(bytes: Uint8Array): void;
}

const timeBits = new Float64Array(1);
const timeWords = new Int32Array(timeBits.buffer);

const KEPT_LINES = 80;

export class Trace {
  #a = 0x243f6a88;
  #b = 0x85a308d3;
  readonly #lines: Line[] = [];
  /** Gets every line as it is recorded. Undefined if no one needs it. */
  onLine: ((line: string) => void) | undefined;
  observer: TraceObserver | undefined;

  /** Records an event of the simulated world. */
  event(time: number, who: string, kind: string, hash: number): void {
    this.#mix(time, who, kind, hash);
    if (this.onLine !== undefined)
      this.onLine(format({ time, who, kind, detail: hash === 0 ? "" : hash.toString(16) }));
  }

  /** Records a line that helps to understand a failure: faults, elections, responses. */
  note(time: number, who: string, kind: string, detail: string): void {
    this.#mix(time, who, kind, hashText(detail));
    this.say(time, who, kind, detail);
  }

  /** Only for readers. It is not part of the hash. */
  say(time: number, who: string, kind: string, detail: string): void {
    const line: Line = { time, who, kind, detail };
    if (this.onLine !== undefined) this.onLine(format(line));
    this.observer?.line(line);
    if (this.#lines.push(line) > KEPT_LINES) this.#lines.shift();
  }

  get lastLines(): string[] {
    return this.#lines.map(format);
  }

  get hash(): string {
    return (this.#a >>> 0).toString(16).padStart(8, "0") + (this.#b >>> 0).toString(16).padStart(8, "0");
  }

  #mix(time: number, who: string, kind: string, hash: number): void {
    let a = this.#a;
    let b = this.#b;
    timeBits[0] = time;
    a = Math.imul(a ^ (timeWords[0] as number), 0x9e3779b1);
    b = Math.imul(b ^ (timeWords[1] as number) ^ hashText(who), 0x85ebca77);
    a = Math.imul((a ^ (a >>> 15) ^ hashText(kind)) | 0, 0xc2b2ae3d);
    b = Math.imul((b ^ (b >>> 13) ^ hash) | 0, 0x27d4eb2f);
    this.#a = (a ^ (b >>> 16)) | 0;
    this.#b = (b ^ (a >>> 17)) | 0;
  }
}

/** FNV-1a. Different seeds give independent hashes. */
export function hashBytes(bytes: Uint8Array, seed = 0): number {
  let hash = 0x811c9dc5 ^ seed;
  for (let i = 0; i < bytes.length; i++) hash = Math.imul(hash ^ (bytes[i] as number), 0x01000193);
  return hash | 0;
}

export function hashText(text: string): number {
  let hash = 0x811c9dc5;
  for (let i = 0; i < text.length; i++) hash = Math.imul(hash ^ text.charCodeAt(i), 0x01000193);
  return hash | 0;
}

function format({ time, who, kind, detail }: Line): string {
  return `${time.toFixed(3).padStart(12)} ${who.padEnd(8)} ${kind}${detail === "" ? "" : ` ${detail}`}`;
}
