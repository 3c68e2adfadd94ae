/** Gets a second opinion on the registers of a round from porcupine (github.com/anishathalye/porcupine). */
import { execFile, spawnSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import type { Response } from "../simulator/history.ts";
import { isCall } from "./checkers/replay.ts";
import { Findings, type Verdict } from "./checkers/verdict.ts";
import { type Call, historyOf, KEYS } from "./history.ts";

const PROGRAM = fileURLToPath(new URL("porcupine", import.meta.url));

export const hasGo = (): boolean => spawnSync("go", ["version"]).status === 0;

/** porcupine/main.go describes the fields. */
function registerOperationOf({ client, request, outcome, from, until }: Call): object | undefined {
  const response = outcome.kind === "ok" ? outcome.response : undefined;
  const op = request.kind === "txn" ? request.success[0] : request;
  if (op === undefined || !("key" in op) || !op.key.startsWith(KEYS.registers) || outcome.kind === "refused")
    return undefined;
  const common = { client, key: op.key, call: Math.floor(from * 1_000), return: response && Math.ceil(until * 1_000) };
  if (op.kind !== "put") return response && { ...common, kind: "get", seen: seenIn(response) };
  if (request.kind !== "txn") return { ...common, kind: "put", value: op.value };
  const result = response?.kind === "txn" ? { swapped: response.succeeded, seen: seenIn(response.responses[0]) } : {};
  return { ...common, kind: "swap", value: op.value, expected: request.compare[0]?.target.value, ...result };
}

function seenIn(response: Response | undefined): string {
  return response?.kind === "range" ? (response.kvs[0]?.value ?? "") : "";
}

/** Writes registers.jsonl into the directory. Returns undefined, and says why, if Go is not installed. */
export async function checkWithPorcupine(directory: string): Promise<Verdict | undefined> {
  const file = resolve(directory, "registers.jsonl");
  const operations = historyOf(directory)
    .filter(isCall)
    .flatMap((call) => registerOperationOf(call) ?? []);
  writeFileSync(file, operations.map((operation) => `${JSON.stringify(operation)}\n`).join(""));
  if (!hasGo()) {
    console.error(`porcupine is skipped, because "go" is not on the PATH. Install Go to check ${file}.`);
    return undefined;
  }
  const { stdout } = await promisify(execFile)("go", ["run", ".", file], { cwd: PROGRAM });
  const findings = new Findings("linearizable registers (porcupine)", { operations: 50 });
  findings.count("operations", operations.length);
  for (const line of stdout.split("\n").filter(Boolean).sort()) {
    const [key, result] = line.split(" ");
    if (result === "Illegal") findings.report(`no order of the operations explains ${key}`);
    else if (result !== "Ok") findings.report(`porcupine has not decided ${key} in time`);
  }
  return findings.verdict();
}
