/** The command line of `npm run chaos`. */

import { existsSync } from "node:fs";
import { join, resolve } from "node:path";
import { parseArgs } from "node:util";
import { UsageError, wholeNumber } from "../support/harness.ts";
import { FAULTS } from "./faults/table.ts";

export const USAGE = `npm run chaos -- [FLAGS]    runs real members under faults, and checks what their clients saw

  --rounds N         default: 1
  --seconds N        the time of faults in each round; default: 60
  --seed N           the seed of the first round; default: a random one
  --members 3|5      default: the seed decides
  --replicas N       also 1 to 3 replicas with clients; no upgrades and membership changes
  --faults LIST      only these kinds, separated by commas; partition-* is all that begin so
  --loopback         no network namespaces, and so no faults of the network
  --program FILE     another build of Quorate; no faults that need the test build
  --plant NAME       plants a mistake of test/chaos/mistakes.ts, and stops at the first round that fails
  --directory DIR    for the rounds; default: chaos-runs
  --keep             also keeps the directories of rounds that pass
  --porcupine        also asks an independent checker, which needs Go
  --check DIR        only checks a kept round again, and writes its report

Faults: ${Object.keys(FAULTS).join(", ")}`;

export type Options = ReturnType<typeof optionsOf>;

/** Paths are relative to `base`. */
export function optionsOf(words: readonly string[], base: string) {
  const [text, flag] = [{ type: "string" }, { type: "boolean" }] as const;
  const texts = { rounds: text, seconds: text, seed: text, members: text, replicas: text, faults: text, plant: text };
  const paths = { program: text, directory: text, check: text };
  const options = { ...texts, ...paths, loopback: flag, keep: flag, porcupine: flag };
  const { values } = parseArgs({ args: [...words], options });
  const members = whole("members", values.members, 3);
  if (members !== undefined && members !== 3 && members !== 5) throw new UsageError("--members must be 3 or 5");
  const replicas = whole("replicas", values.replicas, 0) ?? 0;
  if (replicas > 3) throw new UsageError("--replicas must be at most 3");
  if (values.plant !== undefined && values.program !== undefined) {
    throw new UsageError("--plant changes the test build, so it cannot be used with --program");
  }
  const program = values.program === undefined ? undefined : resolve(base, values.program);
  if (program !== undefined && !existsSync(program)) throw new UsageError(`--program: ${program} does not exist`);
  const check = values.check === undefined ? undefined : resolve(base, values.check);
  if (check !== undefined && !existsSync(join(check, "round.json"))) {
    throw new UsageError(`--check: ${check} is not the directory of a finished round: it has no round.json`);
  }
  return {
    ...values,
    rounds: whole("rounds", values.rounds, 1) ?? 1,
    seconds: whole("seconds", values.seconds, 1) ?? 60,
    seed: whole("seed", values.seed, 0),
    faults: values.faults === undefined ? undefined : [...new Set(values.faults.split(",").flatMap(kindsOf))],
    directory: values.directory === undefined ? undefined : resolve(base, values.directory),
    members,
    replicas,
    program,
    check,
  };
}

function whole(name: string, text: string | undefined, least: number): number | undefined {
  return text === undefined ? undefined : wholeNumber(name, text, least);
}

function kindsOf(word: string): string[] {
  const kinds = Object.keys(FAULTS).filter((kind) =>
    word.endsWith("*") ? kind.startsWith(word.slice(0, -1)) : kind === word,
  );
  if (kinds.length === 0) throw new UsageError(`--faults: there is no fault "${word}"`);
  return kinds;
}
