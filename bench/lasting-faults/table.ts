/** The results in Markdown. Each row sums up the six cells that the picture shows. */
import { seconds } from "../../test/chaos/lasting/cells.ts";
import { LASTING_FAULTS } from "../../test/chaos/lasting/faults.ts";
import { ROWS } from "../../test/chaos/lasting/rows.ts";
import { sum } from "../../test/simulator/collections.ts";
import { find, isServed, type Measured, SYSTEMS, scoreOf, TITLES, validCells } from "./measured.ts";

const FIGURES = ["failed calls", "last failure", "watch lag", "lost leases"];

function figuresOf(measured: Measured | undefined): string[] {
  const cells = validCells(measured);
  if (cells.length === 0) return [measured ? "invalid" : "not measured", ...FIGURES.map(() => "")];
  const failures = cells.flatMap(({ lastFailureMs }) => lastFailureMs ?? []);
  return [
    `${cells.filter(isServed).length} of ${cells.length}`,
    `${sum(cells.map(({ failed }) => failed))}`,
    failures.length > 0 ? seconds(Math.max(...failures)) : "none",
    seconds(Math.max(...cells.map(({ lagMs }) => lagMs))),
    `${sum(cells.map(({ lostLeases }) => lostLeases))}`,
  ];
}

export function tableOf(all: readonly Measured[]): string {
  const systems = SYSTEMS.filter((system) => all.some((measured) => measured.system === system));
  const head = ["Fault", "Member", ...systems.flatMap((system) => [`${TITLES[system]}: served`, ...FIGURES])];
  const body = ROWS.filter(({ name }) => all.some(({ row }) => row === name)).map((row) => [
    LASTING_FAULTS[row.fault].title,
    row.role,
    ...systems.flatMap((system) => figuresOf(find(all, system, row))),
  ]);
  const problems = all.flatMap(({ system, row, problems }) =>
    problems.map((text) => `- **${system} ${row}: ${text}**`),
  );
  return [
    ...new Set(all.map(({ origin }) => `- ${origin}`)),
    "",
    ...[head, head.map(() => "---"), ...body].map((cells) => `| ${cells.join(" | ")} |`),
    "",
    ...systems.map((system) => `${TITLES[system]} serves its clients in ${scoreOf(all, system)} cells.`),
    ...(problems.length > 0 ? problems : ["Every fault took effect, and every history is linearizable."]),
  ].join("\n");
}
