/** The settings of V8 for a member. bin/quorate puts the sizes on Node's command line; src/executable/prepare.ts has to do more. */
import { heapShareBytes, semiSpaceBytes } from "../memory/shares.ts";
import { memoryOfMachine } from "./machine-memory.ts";
import { isTested } from "./tested-engines.ts";

export interface Engine {
  /** As `node --version` prints it. */
  readonly version: string;
  readonly platform: string;
  /** The variable NODE_OPTIONS. */
  readonly options: string;
  /** Of the machine or container, or --memory-limit. Undefined if the system does not say. */
  readonly memoryBytes: number | undefined;
}

const MIB = 1024 ** 2;
const OWN_HEAP_LIMIT = /--max[-_]old[-_]space[-_]size(?:=(\d+))?/g;

/** These versions do not use Maglev, V8's quick compiler. */
const OLD_ENGINE = /^v(20|22)\./;
/** By default, a lightly loaded member runs unoptimized code for minutes. A later start of TurboFan would lower the capacity. */
const COMPILER_FLAGS = ["--invocation-count-for-maglev=60", "--minimum-invocations-after-ic-update=60"];

export function thisEngine(options: string): Engine {
  return { version: process.version, platform: process.platform, options, memoryBytes: memoryOfMachine() };
}

/** The sizes of the heap. V8 reads them only when it starts. A heap limit in NODE_OPTIONS takes precedence. See also bin/heap-sizes.sh. */
export function sizeFlags(engine: Engine): string[] {
  const limit = engine.options.match(OWN_HEAP_LIMIT) === null ? defaultHeapMib(engine) : 0;
  const young = semiSpaceBytes(engine.memoryBytes ?? Number.POSITIVE_INFINITY) / MIB;
  return [`--max-semi-space-size=${young}`, ...(limit > 0 ? [`--max-old-space-size=${limit}`] : [])];
}

/**
 * Flags that V8 reads whenever it decides. Do not add `--incremental-marking-...-trigger`. In Node 24, these ignore buffers, so V8
 * reaches its limit without having begun to mark. It then stops the member for a whole collection, and discards the compiled code.
 */
export function tuningFlags(engine: Engine): string[] {
  if (!isTested(engine)) return [];
  return [
    // Never allocate the objects of a request among the long-lived ones. V8 can decide that in the first seconds, if many
    // requests wait at that moment. Then all later ones cost up to twice the processor time and latency.
    "--no-allocation-site-pretenuring",
    // Between two bursts, no object of a request is alive. A collection would drop their shapes, and the code compiled for them.
    "--retain-maps-for-n-gc=1000",
    ...(OLD_ENGINE.test(engine.version) ? [] : COMPILER_FLAGS),
  ];
}

/** The heap limit that these options of Node set. */
export function heapMibIn(options: string): number | undefined {
  return Number([...options.matchAll(OWN_HEAP_LIMIT)].at(-1)?.[1]) || undefined;
}

/** With 0, V8 applies its default. */
function defaultHeapMib({ memoryBytes = 0 }: Engine): number {
  return Math.floor(heapShareBytes(memoryBytes) / MIB);
}
