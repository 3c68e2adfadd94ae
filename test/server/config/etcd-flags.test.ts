import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { type Sample, type Spelling, samples, startOf } from "../../../scripts/generate/flag-samples.ts";
import { canSharePorts } from "../../../src/platform/network/shared-ports.ts";
import { parseConfig } from "../../../src/server/config/config.ts";
import { gates } from "../../../src/server/config/feature-gates.ts";
import { ConfigError } from "../../../src/server/config/flag-values.ts";
import { kindOf } from "../../../src/server/config/known-flags.ts";
import { flagsOfGates, renamedFlags } from "../../../src/server/config/old-flags.ts";
import { otherFlagsByName } from "../../../src/server/config/other-flags.ts";

/** What releases of etcd do with each flag, as scripts/generate/record-etcd-flags.ts has recorded it. */
const recorded = new Map(
  readFileSync(new URL("etcd-flags.tsv", import.meta.url), "utf8")
    .trimEnd()
    .split("\n")
    .slice(1)
    .map((line) => {
      const [flag = "", spelling = "", value = "", ...releases] = line.split("\t");
      return [keyOf({ flag, spelling: spelling as Spelling, value }), releases] as const;
    }),
);

function keyOf({ flag, spelling, value }: Sample): string {
  return `${flag} ${spelling} ${value}`;
}

interface Row extends Sample {
  readonly etcd: "accepted" | "refused" | "unknown";
  readonly quorate: "works" | "ignored" | "refused";
  readonly message: string;
}

function rowOf(sample: Sample): Row {
  const releases = recorded.get(keyOf(sample));
  if (releases === undefined)
    throw new Error(`${keyOf(sample)} is not recorded: run scripts/generate/record-etcd-flags.ts`);
  const etcd = (["accepted", "refused"] as const).find((outcome) => releases.includes(outcome)) ?? "unknown";
  const { argv, env, file } = startOf(sample);
  try {
    const parsed = parseConfig(argv, env, () => file ?? "");
    if (parsed.kind !== "run") throw new Error(`no configuration: ${argv.join(" ")}`);
    const ignored = parsed.config.warnings.filter((warning) => warning.endsWith("is ignored"));
    return { ...sample, etcd, quorate: ignored.length === 0 ? "works" : "ignored", message: ignored.join("\n") };
  } catch (error) {
    if (!(error instanceof ConfigError)) throw error;
    return { ...sample, etcd, quorate: "refused", message: error.message.split("\n")[0] as string };
  }
}

/** Where Quorate accepts on purpose what all releases of etcd refuse, or the reverse. */
const DIFFERENCES: Readonly<Record<string, string>> = canSharePorts()
  ? {}
  : { "socket-reuse-port true": "this version of Node has no such option" };

const table = samples().map(rowOf);

/** What other-flags.ts and feature-gates.ts promise for a flag. */
function treatmentOf(flag: string): "works" | "ignored" | "refused" {
  const gate = flagsOfGates.get(flag);
  if (gate !== undefined) return gates.get(gate)?.treatment ?? "works";
  return otherFlagsByName.get(renamedFlags.get(flag) ?? flag)?.treatment ?? "works";
}

function show({ flag, spelling, value, etcd, quorate, message }: Row): string {
  return `${flag} (${spelling}) "${value}": etcd ${etcd}, Quorate ${quorate}: ${message}`;
}

test("the table has all flags that a release of etcd knows, in all spellings", () => {
  expect(table.length).toBeGreaterThan(1_000);
  expect(table.filter(({ etcd }) => etcd === "unknown").map(show)).toEqual([]);
});

test("Quorate accepts what etcd accepts, unless ignoring the value could break what the user relies on", () => {
  const wrong = table.filter(({ flag, value, etcd, quorate }) => {
    if (etcd !== "accepted" || quorate !== "refused" || `${flag} ${value}` in DIFFERENCES) return false;
    return treatmentOf(flag) !== "refused" || value === "" || value === "false" || value === "off";
  });
  expect(wrong.map(show)).toEqual([]);
});

test("Quorate refuses what etcd refuses, except for an empty text, which is the default", () => {
  const wrong = table.filter(({ value, etcd, quorate }) => etcd === "refused" && quorate !== "refused" && value !== "");
  expect(wrong.map(show)).toEqual([]);
});

test("a flag without effect causes one warning that names it, and no other flag does", () => {
  const wrong = table.filter(({ flag, spelling, value, quorate, message }) => {
    if (quorate === "refused") return false;
    const isUnset = value === "" && (spelling === "key" || kindOf(flag) !== "anything");
    const gate = gates.get(flagsOfGates.get(flag) ?? "");
    const isExpected = treatmentOf(flag) === "ignored" && !isUnset && value !== String(gate?.fallback);
    return isExpected ? message.split("\n").length !== 1 || quorate !== "ignored" : quorate === "ignored";
  });
  expect(wrong.map(show)).toEqual([]);
});
