/** Collects the figures of the turns, and presents them as the two sections of results.md and their pictures. */
import { pictureOf } from "../peers/picture.ts";
import type { Store } from "../peers/stores.ts";
import { type LastColumn, more, Table } from "../peers/table.ts";
import { coresMarkdown } from "./cores.ts";
import { ratiosPicture } from "./picture.ts";
import { type Row, UNMEASURED_TEXT } from "./rows.ts";

export interface Figures {
  readonly rate: number;
  readonly p99Ms: number;
  /** The CPU time of all members for one operation. */
  readonly cpuUs: number;
  /** The part of `cpuUs` that limits the rate: that of etcd's busiest member, or of Quorate's busiest main thread. */
  readonly busiestUs: number;
  /** The resident memory of a member at the end of the turn. */
  readonly memoryMiB: number;
}
type Measure = keyof Figures;

export interface Section {
  readonly name: "requests" | "production";
  readonly tables: string;
  readonly caption: string;
  readonly picture: string;
}

const TITLES: Readonly<Record<Measure, string>> = {
  rate: "operations a second",
  p99Ms: "p99, ms",
  cpuUs: "CPU time of an operation, µs",
  busiestUs: "CPU time of an operation at the busiest member, µs",
  memoryMiB: "memory of a member, MiB",
};

const CLIENTS = `The rows \`grpc\` use the connections of etcd's Go client, and \`json\` and \`http\` use HTTP/1.1. Their calls go to all members in turn.
The rows \`command\` compare \`etcdctl\` on etcd with \`quorate\` on Quorate. The rows \`library\` compare npm's \`etcd3\` on etcd with Quorate's library on Quorate.
The CPU time is that of the members. These methods have no row: ${UNMEASURED_TEXT}.`;

export class Results {
  readonly #stores: readonly Store[];
  readonly #turns = new Map<Row, { store: Store; figures: Figures }[]>();
  readonly failures: string[] = [];

  /** The last store is compared with the others. */
  constructor(stores: readonly Store[]) {
    this.#stores = stores;
  }

  add(row: Row, store: Store, figures: Figures): void {
    this.#turns.set(row, [...(this.#turns.get(row) ?? []), { store, figures }]);
  }

  fail(row: Row, store: Store, error: unknown): void {
    const failure = `${row.name} with ${store.title}: ${error instanceof Error ? error.message : error}`;
    console.error(`failed: ${failure}`);
    this.failures.push(`**Failed:** ${failure.replaceAll(/\s+/g, " ")}`);
  }

  /** The median of each store. */
  rates(row: Row): (number | undefined)[] {
    return this.#medians(row, "rate");
  }

  /** The figure of the last store, divided by that of another. By default, the other is the last but one. */
  ratio(row: Row, measure: Measure = "rate", other = -2): number | undefined {
    const medians = this.#medians(row, measure);
    const [last, base] = [medians.at(-1), medians.at(other)];
    return last === undefined || !base ? undefined : last / base;
  }

  /** `cold` has the figures after restarts. */
  sections(cold: Results): Section[] {
    const rows = [...this.#turns.keys()];
    const production = rows.filter(({ setting }) => setting === "production");
    const others = rows.filter((row) => !production.includes(row));
    return [
      ...(others.length > 0 ? [this.#requests(others, rows, cold)] : []),
      ...(production.length > 0 ? [this.#production(production, cold)] : []),
    ];
  }

  #requests(rows: readonly Row[], drawn: readonly Row[], cold: Results): Section {
    const label = ({ name }: Row) => name;
    const columns = [
      ...this.#ratioColumns(rows, label, "rate"),
      columnOf("cold ÷", rows, label, (row) => fixed(cold.ratio(row))),
      columnOf("p99 ÷", rows, label, (row) => fixed(this.ratio(row, "p99Ms"))),
      columnOf("CPU time ÷", rows, label, (row) => fixed(this.ratio(row, "cpuUs"))),
      ...operationColumns(rows, label),
    ];
    const caption = `Operations a second: ${this.#stores.at(-1)?.title} divided by ${this.#stores.at(-2)?.title ?? "nothing"}`;
    const ratios = drawn.flatMap((row) => {
      const ratio = this.ratio(row);
      return ratio === undefined ? [] : [{ name: row.name, ratio }];
    });
    const tables = `${this.#table(rows, label, "rate").markdown(columns)}\n\n${CLIENTS}`;
    return { name: "requests", tables, caption, picture: ratiosPicture(caption, ratios) };
  }

  #production(rows: readonly Row[], cold: Results): Section {
    const labelOf = (measure: Measure) => (row: Row) => `${row.name.slice(row.via.length + 1)}: ${TITLES[measure]}`;
    const tableOf = (measure: Measure) => this.#table(rows, labelOf(measure), measure);
    const tables = (["rate", "p99Ms", "cpuUs", "memoryMiB"] as const).map((measure) =>
      tableOf(measure).markdown([
        ...this.#ratioColumns(rows, labelOf(measure), measure),
        ...(measure === "rate"
          ? [
              columnOf("cold ÷", rows, labelOf(measure), (row) => fixed(cold.ratio(row))),
              ...operationColumns(rows, labelOf(measure)),
            ]
          : []),
      ]),
    );
    const caption = "Operations a second with mutual TLS and clients on all members";
    return {
      name: "production",
      tables: [...tables, coresMarkdown(tableOf("busiestUs"), this.#stores)].join("\n\n"),
      caption,
      picture: pictureOf(caption, tableOf("rate"), rows.map(labelOf("rate")).map(more)),
    };
  }

  #ratioColumns(rows: readonly Row[], label: Label, measure: Measure): LastColumn[] {
    return this.#stores
      .slice(0, -1)
      .map(({ title }, i) => columnOf(`÷ ${title}`, rows, label, (row) => fixed(this.ratio(row, measure, i))));
  }

  #medians(row: Row, measure: Measure): (number | undefined)[] {
    return this.#table([row], ({ name }) => name, measure).medians(more(row.name));
  }

  #table(rows: readonly Row[], label: Label, measure: Measure): Table {
    const table = new Table(this.#stores);
    for (const row of rows) {
      const line = { about: label(row), better: measure === "rate" ? "more" : "less" } as const;
      for (const { store, figures } of this.#turns.get(row) ?? []) table.add(line, store, figures[measure]);
    }
    return table;
  }
}

type Label = (row: Row) => string;

export const fixed = (ratio: number | undefined): string => ratio?.toFixed(2) ?? "–";

function columnOf(title: string, rows: readonly Row[], label: Label, cellOf: (row: Row) => string): LastColumn {
  const cells = new Map(rows.map((row) => [label(row), cellOf(row)]));
  return { title, cellOf: ({ about }) => cells.get(about) ?? "–" };
}

const operationColumns = (rows: readonly Row[], label: Label): LastColumn[] => [
  columnOf("Callers", rows, label, ({ callers }) => `${callers}`),
  { ...columnOf("One operation", rows, label, ({ about }) => about), isText: true },
];
