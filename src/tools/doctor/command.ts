import { styleText } from "node:util";
import { wrap } from "../../platform/text.ts";
import type { Instruction } from "../../server/recovery/next-step.ts";
import type { Action } from "../cli/connection/on-cluster.ts";
import { badArguments, CommandFailure, Exit } from "../cli/failure.ts";
import { DOCTOR_EXIT_CODES } from "../cli/monitor/declarations.ts";
import { actionsOf, firstStepOf } from "./actions.ts";
import { type Diagnosis, type MemberHealth, type Problem, type Severity, shownLifecycle } from "./diagnosis.ts";
import { Doctor } from "./doctor.ts";
import { doctorOptions } from "./options.ts";
import { hasPriorities, lagText } from "./roles.ts";

const COLORS = { ok: "green", notice: "cyan", warning: "yellow", critical: "red" } as const;
const LABEL_WIDTH = 14;
const COMMAND_INDENT = 3;

export const doctor: Action = async ({ args, flags, program, session, printer }) => {
  if (args.length > 0) throw badArguments("doctor command accepts no arguments. Name the members with --endpoints");
  const { format } = printer;
  if (format !== "simple" && format !== "json") {
    throw new CommandFailure(Exit.badFeature, `${format} not supported as output format`, "Use simple or json");
  }
  if ((await session.addresses).length === 0) throw badArguments("--endpoints names no address");
  const examiner = new Doctor(session, doctorOptions(flags, program));
  const diagnosis = await examiner.examine().finally(() => examiner.close());
  printer.lines(format === "json" ? [JSON.stringify(diagnosis)] : linesOf(diagnosis));
  const code = DOCTOR_EXIT_CODES[diagnosis.severity];
  if (code !== 0) throw new CommandFailure(code, "");
};

// With a list of formats, Node 20 would also write colors to a pipe.
const styled = (format: "bold" | (typeof COLORS)[Severity], text: string): string =>
  styleText(format, text, { stream: process.stdout });

function linesOf({ summary, severity, problems, members, archive, unchecked }: Diagnosis): string[] {
  const blocks = [
    [styled(COLORS[severity], styled("bold", summary))],
    ...problems.map(problemLines),
    memberLines(members),
    members.length === 0 ? [] : [`archive: ${archive.summary}`],
    unchecked.flatMap((text, at) => labeled(at === 0 ? "Not checked" : "", text)),
    problems.length === 0
      ? []
      : ["docs/findings.md lists all findings, and docs/troubleshooting.md the error messages."],
  ];
  return blocks.filter(({ length }) => length > 0).flatMap((block, at) => (at === 0 ? block : ["", ...block]));
}

function problemLines(problem: Problem): string[] {
  const { severity, title, meaning, ifIgnored, laterSteps = [], manual } = problem;
  return [
    `${styled(COLORS[severity], severity.toUpperCase().padEnd(LABEL_WIDTH))}${styled("bold", title)}`,
    ...labeled("", meaning),
    ...labeled("  If ignored", ifIgnored),
    ...stepLines("  Next step", firstStepOf(problem)),
    ...laterSteps.flatMap((later) => stepLines("  Otherwise", later)),
    ...labeled("  Manual", `docs/${manual}`),
  ];
}

function stepLines(label: string, instruction: Instruction): string[] {
  const actions = actionsOf(instruction).flatMap(({ text = "", command }) => [
    ...labeled("", text),
    // One line, so that it can be copied.
    ...(command === undefined ? [] : [`${" ".repeat(LABEL_WIDTH + COMMAND_INDENT)}${styled("cyan", command)}`]),
  ]);
  return [...labeled(label, instruction.text), ...actions];
}

function labeled(label: string, text: string): string[] {
  const width = Math.max(40, Math.min(process.stdout.columns || 120, 120) - LABEL_WIDTH);
  return wrap(text, width).map((line, at) => `${(at === 0 ? label : "").padEnd(LABEL_WIDTH)}${line}`);
}

function stateText(member: MemberHealth): string {
  const lifecycle = shownLifecycle(member);
  return lifecycle === undefined ? member.state : `${member.state} (${lifecycle})`;
}

function memberLines(members: readonly MemberHealth[]): string[] {
  if (members.length === 0) return [];
  const columns: Record<string, (member: MemberHealth) => string> = {
    MEMBER: ({ name }) => name,
    ID: ({ id }) => id,
    ADDRESS: ({ address }) => address,
    ROLE: ({ role }) => role,
    ...(hasPriorities(members) && { PRIORITY: ({ priority }) => String(priority ?? "unknown") }),
    ...(members.some(({ role }) => role === "replica") && {
      LAG: (member) => (member.role === "replica" ? lagText(member) : ""),
    }),
    STATE: stateText,
  };
  const table = [Object.keys(columns), ...members.map((member) => Object.values(columns).map((cell) => cell(member)))];
  const widthOf = (column: number): number => Math.max(...table.map((row) => row[column]?.length ?? 0));
  return table.map((row) =>
    row
      .map((cell, column) => cell.padEnd(widthOf(column)))
      .join("  ")
      .trimEnd(),
  );
}
