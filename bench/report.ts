/** Formats the results as text that is readable in a terminal and as Markdown, with at most 80 columns. */
import {
  faultsOf,
  type Measure,
  type Medians,
  mediansOf,
  missedOf,
  type Result,
  runsOf,
  type Verdict,
  verdictsOf,
} from "./judge.ts";
import type { Machine } from "./machine.ts";
import type { Maker } from "./servers.ts";

export interface Setting {
  /** The command line that repeats the measurement. */
  readonly command: string;
  readonly machine: Machine;
  readonly members: number;
  readonly rounds: number;
  readonly seconds: number;
  readonly warmUpSeconds: number;
  readonly client: string;
  readonly target: "leader" | "all";
  readonly valueBytes: number;
  readonly quorateFlags: readonly string[];
  readonly etcdFlags: readonly string[];
}

const WIDTH = 80;

/** The section of bench/results.md. `plot` is the file name of the chart. */
export function markdownOf(setting: Setting, results: readonly Result[], plot: string | undefined): string {
  const isComparison = results.some(({ runs }) => runs.some(({ maker }) => maker === "etcd"));
  return [
    [machineTable(setting), `\`\`\`sh\n${setting.command}\n\`\`\``, wrapped(methodOf(setting))],
    [
      "### Workloads",
      results.map(({ workload }) => wrapped(`- \`${workload.name}\`: ${workload.about}`, "  ")).join("\n"),
    ],
    isComparison ? ["### Ratios", wrapped(RATIOS_TEXT), ratioTable(results, ratioText)] : [],
    plot === undefined ? [] : [`![Quorate's results divided by etcd's](${plot})`],
    ["### Throughput and latency", wrapped(RATES_TEXT), rateTable(results)],
    othersTable(results),
    ["### CPU and memory", wrapped(CPU_TEXT), costTable(results)],
    faults(results),
  ]
    .flat()
    .map((part) => `${part}\n`)
    .join("\n");
}

/** The tables, and how they compare with the targets. */
export function terminalText(results: readonly Result[]): string {
  const isComparison = results.some(({ runs }) => runs.some(({ maker }) => maker === "etcd"));
  return [
    rateTable(results),
    othersTable(results),
    costTable(results),
    isComparison ? ratioTable(results, verdictText) : [],
    section("### Missed targets", missedOf(results)),
    faults(results),
  ]
    .flat()
    .map((part) => `${part}\n`)
    .join("\n");
}

function methodOf(setting: Setting): string {
  const { members, rounds, seconds, warmUpSeconds, client, target, valueBytes } = setting;
  const flags = [
    setting.quorateFlags.length > 0 ? `Quorate with ${setting.quorateFlags.join(" ")}` : "",
    setting.etcdFlags.length > 0 ? `etcd with ${setting.etcdFlags.join(" ")}` : "",
  ].filter((text) => text !== "");
  const runs = rounds === 1 ? "one run" : `the median of ${rounds} runs`;
  return [
    `Each number is ${runs} of ${seconds} s after a warm-up of ${warmUpSeconds} s.`,
    `Each run has a new cluster of ${members === 1 ? "one member" : `${members} members`}, and no other cluster runs.`,
    "Both servers use their default settings: a write is answered when a majority has synced it to disk.",
    flags.length > 0 ? `Other flags than the default ones: ${flags.join("; ")}.` : "",
    `Values have ${valueBytes} bytes.`,
    target === "leader" ? "Clients connect to the leader." : "Clients connect to all members.",
    `A separate process on the same machine creates the load (${client === "raw" ? "HTTP/2 on plain sockets" : client}) and checks the responses.`,
  ].join(" ");
}

const RATIOS_TEXT =
  "Quorate's median divided by etcd's. More throughput is better; less of the others is better. CPU is per operation. " +
  "CPU and memory are those of all members together.";
const RATES_TEXT =
  "Latencies are in milliseconds. The spread is the largest difference between the rate of a run and the median.";
const OTHERS_TEXT =
  "The rate that another client reached at the same time, and its latency. It tries to read or put one key 200 times a second, " +
  "which is not counted while a bulk operation is prepared. In the workload kubernetes, it tries to list all pods twice a second:";
const CPU_TEXT =
  "CPU is the user and system time of the servers per operation, in microseconds. Memory is the resident memory at the " +
  "end of a run, or 5 s later for the workload memory. The last column is the CPU time of the process that creates the load, as a share of one core.";

const NAMES: Readonly<Record<Maker, string>> = { quorate: "Quorate", etcd: "etcd", other: "server" };

interface Row {
  readonly workload: string;
  readonly maker: Maker;
  readonly medians: Medians;
}

function rowsOf(results: readonly Result[]): Row[] {
  return results.flatMap((result) => {
    const makers = [...new Set(result.runs.map(({ maker }) => maker))];
    return makers.map((maker) => ({
      workload: result.workload.name,
      maker,
      medians: mediansOf(runsOf(result, maker)),
    }));
  });
}

function rateTable(results: readonly Result[]): string {
  return table(
    ["workload", "server", "ops/s", "p50", "p99", "max", "spread"],
    rowsOf(results).map(({ workload, maker, medians }) => [
      workload,
      NAMES[maker],
      number(medians.perSecond),
      ms(medians.p50),
      ms(medians.p99),
      ms(medians.max),
      percent(medians.scatter),
    ]),
  );
}

function othersTable(results: readonly Result[]): string[] {
  const rows = rowsOf(results).filter(({ medians }) => medians.othersMax !== undefined);
  if (rows.length === 0) return [];
  return [
    wrapped(OTHERS_TEXT),
    table(
      ["workload", "server", "ops/s", "p50", "p99", "max"],
      rows.map(({ workload, maker, medians }) => [
        workload,
        NAMES[maker],
        number(medians.othersPerSecond),
        ms(medians.othersP50),
        ms(medians.othersP99),
        ms(medians.othersMax),
      ]),
    ),
  ];
}

function costTable(results: readonly Result[]): string {
  return table(
    ["workload", "server", "leader µs", "all µs", "leader MiB", "all MiB", "client"],
    rowsOf(results).map(({ workload, maker, medians }) => [
      workload,
      NAMES[maker],
      number(medians.cpuOfLeader),
      number(medians.cpuOfAll),
      mib(medians.memoryOfLeader),
      mib(medians.memoryOfAll),
      percent(medians.generatorShare),
    ]),
  );
}

function ratioTable(results: readonly Result[], textOf: (verdict: Verdict | undefined) => string): string {
  const rows = results.map((result) => {
    const verdicts = verdictsOf(result);
    const cell = (measure: Measure): string => textOf(verdicts.find((one) => one.measure === measure));
    return [result.workload.name, cell("throughput"), cell("p99"), cell("cpu"), cell("memory")];
  });
  return table(["workload", "throughput", "p99", "CPU", "memory"], rows, 1);
}

function ratioText(verdict: Verdict | undefined): string {
  return verdict?.ratio?.toFixed(2) ?? "";
}

/** Returns a ratio and, if there is a target, whether it is met, or the missed target. */
function verdictText(verdict: Verdict | undefined): string {
  if (verdict?.ratio === undefined) return verdict?.target === undefined ? "" : "?";
  const ratio = verdict.ratio.toFixed(2);
  if (verdict.isMet === undefined) return ratio;
  const sign = verdict.measure === "throughput" ? "<" : ">";
  return verdict.isMet ? `${ratio} met` : `${ratio} ${sign} ${verdict.target}`;
}

function faults(results: readonly Result[]): string[] {
  const all = faultsOf(results);
  const notes = results.flatMap(({ workload, runs }) =>
    runs.flatMap(({ maker, run }) => run.notes.map((note) => `${workload.name}, ${NAMES[maker]}: ${note}`)),
  );
  return [
    ...section("### NOT VALID: requests failed, or had wrong responses", all),
    ...section("### Notes", [...new Set(notes)]),
  ];
}

function section(title: string, lines: readonly string[]): string[] {
  return lines.length === 0 ? [] : [title, lines.map((line) => wrapped(`- ${line}`, "  ")).join("\n")];
}

function machineTable({ machine }: Setting): string {
  return table(
    ["", ""],
    [
      ["CPU", `${machine.cpu}, ${machine.cores} cores`],
      ["memory", `${Math.round(machine.memoryBytes / 2 ** 30)} GiB`],
      ["kernel", machine.kernel],
      ["file system", machine.fileSystem],
      ["Node", machine.node],
      ["etcd", machine.etcd ?? "none"],
      ["Quorate", machine.commit ?? "unknown"],
      ["date", machine.date],
      ["load before", machine.load.toFixed(2)],
    ],
    0,
  );
}

/** Columns from `numbersFrom` on are aligned to the right. 0 means none. */
function table(head: readonly string[], rows: readonly (readonly string[])[], numbersFrom = 2): string {
  const widths = head.map((title, i) => Math.max(3, title.length, ...rows.map((row) => row[i]?.length ?? 0)));
  const isRight = (i: number): boolean => numbersFrom > 0 && i >= numbersFrom;
  const line = (cells: readonly string[]): string =>
    `| ${widths.map((width, i) => (isRight(i) ? (cells[i] ?? "").padStart(width) : (cells[i] ?? "").padEnd(width))).join(" | ")} |`;
  const rule = `|${widths.map((width, i) => `${"-".repeat(width + 1)}${isRight(i) ? ":" : "-"}`).join("|")}|`;
  return [line(head), rule, ...rows.map(line)].join("\n");
}

function wrapped(text: string, indent = ""): string {
  const lines: string[] = [];
  let line = "";
  for (const word of text.split(" ").filter((part) => part !== "")) {
    if (line !== "" && line.length + 1 + word.length > WIDTH) {
      lines.push(line);
      line = `${indent}${word}`;
    } else line = line === "" ? word : `${line} ${word}`;
  }
  return [...lines, line].join("\n");
}

function number(value: number | undefined): string {
  if (value === undefined) return "";
  return value.toLocaleString("en-US", value < 100 ? { maximumSignificantDigits: 3 } : { maximumFractionDigits: 0 });
}

export function ms(microseconds: number | undefined): string {
  return number(microseconds === undefined ? undefined : microseconds / 1_000);
}

function mib(bytes: number | undefined): string {
  return bytes === undefined ? "" : number(Math.round(bytes / 2 ** 20));
}

function percent(share: number | undefined): string {
  return share === undefined ? "" : `${Math.round(share * 100)} %`;
}
