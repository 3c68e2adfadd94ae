import { heapLimitBytes, mib } from "../../../platform/process/heap-limit.ts";
import { memoryOfMachine } from "../../../platform/process/machine-memory.ts";
import { CommandFailure, Exit } from "../failure.ts";

/** The command itself, once a large job has made V8 enlarge its young generation. */
const PROGRAM_BYTES = { heap: 16 << 20, other: 80 << 20 };
/** The objects for a key until the last write, without its characters. A key that is in both places counts twice. */
const KEY_BYTES = { file: 280, cluster: 220 };
/** V8 needs room for garbage besides the objects that are in use. */
const HEAP_GROWTH = 1.25;
/** A smaller job needs little more than any other command, and much less than PROGRAM_BYTES. It is never refused. */
const SMALL_JOB_BYTES = 2 << 20;

/** Estimates the memory of `quorate apply`. Each method throws if it is too much, because V8 or the kernel would end the process. */
export class ImportMemory {
  /** The default size of the young generation is within HEAP_GROWTH. */
  readonly #heapLimit = heapLimitBytes(0);
  readonly #limit: number;
  #fileBytes = 0;
  readonly #heapBytes = { text: 0, file: 0, cluster: 0 };

  constructor(limitBytes = memoryOfMachine() ?? Number.POSITIVE_INFINITY) {
    this.#limit = limitBytes;
  }

  setText(fileBytes: number, heapBytes: number): void {
    this.#fileBytes = fileBytes;
    this.#heapBytes.text = heapBytes;
    this.#check();
  }

  setFileKeys(keys: number, otherBytes: number): void {
    this.#heapBytes.file = keys * KEY_BYTES.file + otherBytes;
    this.#check();
  }

  addClusterKeys(keys: number, characters: number): void {
    this.#heapBytes.cluster += keys * KEY_BYTES.cluster + characters;
    this.#check();
  }

  #check(): void {
    const { text, file, cluster } = this.#heapBytes;
    if (this.#fileBytes + text + file + cluster < SMALL_JOB_BYTES) return;
    const heapBytes = HEAP_GROWTH * (PROGRAM_BYTES.heap + text + file + cluster);
    // The file is in memory twice while it is decoded.
    if (PROGRAM_BYTES.other + this.#fileBytes + Math.max(this.#fileBytes, heapBytes) > this.#limit)
      throw this.#refusal(`the memory of ${mib(this.#limit)} MiB`, "run the command with more memory");
    if (heapBytes > this.#heapLimit) {
      const option = `NODE_OPTIONS=--max-old-space-size=${2 * mib(heapBytes)}`;
      throw this.#refusal(
        `Node's heap of ${mib(this.#heapLimit)} MiB`,
        `run the command with more memory and ${option}`,
      );
    }
  }

  #refusal(limit: string, advice: string): CommandFailure {
    const what = this.#heapBytes.cluster > 0 ? "the file and the keys of the prefix do" : "the file does";
    return new CommandFailure(
      Exit.invalidInput,
      `${what} not fit into ${limit}`,
      `Nothing was written. Use a file for each of several prefixes, or ${advice}.`,
    );
  }
}
