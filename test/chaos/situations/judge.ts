/** Judges a situation: runs it on both stores, and once more if Quorate seems to be worse. */
import { setMaxListeners } from "node:events";
import { cpSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { now } from "../events.ts";
import type { ClientKind } from "./clients/client.ts";
import { compare, type Difference, differenceText, type Round } from "./compare.ts";
import { type Helpers, type RunResult, run, savedResult } from "./runs.ts";
import { nameOf, type Situation, textOf } from "./situation.ts";

const ATTEMPTS = 3;
/** The start of a run needs more CPU time than the rest, so runs do not start together. */
const STAGGER_MS = 5_000;

export interface JudgeSettings {
  readonly programs: Readonly<Record<keyof Round, string>>;
  readonly kinds: readonly ClientKind[];
  readonly helpers: Helpers;
  /** The runs at a time. */
  readonly jobs: number;
  /** It gets a folder for each situation, with a folder for each run. */
  readonly out: string;
  /** An earlier `out`, whose results of etcd are used again. */
  readonly reuse?: string | undefined;
}

export interface Judgement {
  readonly situation: Situation;
  /** "wrong": Quorate gave a wrong answer, crashed or did not recover. "invalid": a run could not be measured. */
  readonly verdict: "better" | "equal" | "worse" | "wrong" | "invalid";
  readonly above: readonly Difference[];
  readonly below: readonly Difference[];
  /** The harms that were above etcd's in the first round only. */
  readonly unconfirmed: readonly Difference[];
  /** Each begins with the name of its run. A wrong answer of etcd, or a repeated run, does not change the verdict. */
  readonly problems: readonly string[];
}

/** "worse" passes too, because two runs of the same store can differ by as much. */
export const hasPassed = ({ verdict }: Pick<Judgement, "verdict">): boolean =>
  verdict !== "wrong" && verdict !== "invalid";

export function lineOf({ situation, verdict, above, below, unconfirmed, problems }: Judgement): string {
  const details = [
    ...above.map(differenceText),
    ...(verdict === "better" ? [`harms below etcd's: ${below.length}`] : []),
    ...(verdict !== "worse" && unconfirmed.length > 0
      ? [`only once: ${unconfirmed.map(differenceText).join("; ")}`]
      : []),
    ...problems.map((problem) => problem.replace(/\n.*/s, "")),
  ];
  const seed = situation.seed === undefined ? "" : `seed ${situation.seed} `;
  return `${verdict.padEnd(6)} ${seed}${textOf(situation)}${details.length > 0 ? ": " : ""}${details.join("; ")}`;
}

export class Judge {
  readonly #settings: JudgeSettings;
  readonly #interrupted: AbortSignal;
  readonly #waiting: (() => void)[] = [];
  #running = 0;
  #nextStartAt = 0;

  constructor(settings: JudgeSettings, interrupted: AbortSignal) {
    this.#settings = settings;
    this.#interrupted = interrupted;
    setMaxListeners(settings.jobs + 10, interrupted);
  }

  async judge(situation: Situation): Promise<Judgement> {
    const problems: string[] = [];
    let first: Round | undefined;
    let suspects: readonly Difference[] = [];
    const failed = (verdict: "wrong" | "invalid"): Judgement => ({
      situation,
      verdict,
      problems,
      above: [],
      below: [],
      unconfirmed: suspects,
    });
    // The second round always decides.
    for (let number = 1; ; number++) {
      const [quorate, etcd] = await Promise.all([
        this.#measure(situation, "quorate", number, problems),
        this.#measure(situation, "etcd", number, problems),
      ]);
      for (const [store, result] of Object.entries({ quorate, etcd })) {
        const texts = result.kind === "measured" ? result.problems : [result.reason];
        problems.push(...texts.map((text) => `${store}-${number}: ${text}`));
      }
      if (quorate.kind === "broken" || (quorate.kind === "measured" && quorate.problems.length > 0))
        return failed("wrong");
      if (quorate.kind !== "measured" || etcd.kind !== "measured") return failed("invalid");
      const round = { quorate: quorate.harms, etcd: etcd.harms };
      const { verdict, above, below } = compare(first ? [first, round] : [round]);
      const isConfirmed = ({ subject, harm }: Difference): boolean =>
        above.some((other) => other.subject === subject && other.harm === harm);
      const unconfirmed = suspects.filter((suspect) => !isConfirmed(suspect));
      if (verdict !== "suspect") return { situation, verdict, above, below, unconfirmed, problems };
      first = round;
      suspects = above;
    }
  }

  /** Repeats an invalid run. A broken run of Quorate is not repeated, because that could hide a defect. */
  async #measure(situation: Situation, store: keyof Round, round: number, problems: string[]): Promise<RunResult> {
    const { programs, kinds, helpers, out, reuse } = this.#settings;
    const path = join(nameOf(situation), `${store}-${round}`);
    const settings = { situation, kinds, helpers, program: programs[store], directory: join(out, path) };
    if (store === "etcd" && reuse !== undefined) {
      const saved = savedResult(join(reuse, path), settings);
      if (saved && reuse !== out) cpSync(join(reuse, path), settings.directory, { recursive: true });
      if (saved) return saved;
    }
    for (let attempt = 1; ; attempt++) {
      const result = await this.#inTurn(() => run(settings, this.#interrupted));
      const isFinal = result.kind === "measured" || (result.kind === "broken" && store === "quorate");
      if (isFinal || attempt === ATTEMPTS) return result;
      problems.push(`${store}-${round} was repeated: ${result.reason}`);
      const kept = `${settings.directory}.invalid-${attempt}`;
      rmSync(kept, { recursive: true, force: true });
      renameSync(settings.directory, kept);
    }
  }

  async #inTurn(work: () => Promise<RunResult>): Promise<RunResult> {
    if (this.#running < this.#settings.jobs) this.#running++;
    else await new Promise<void>((resolve) => this.#waiting.push(resolve));
    try {
      const startAt = Math.max(now(), this.#nextStartAt);
      this.#nextStartAt = startAt + STAGGER_MS;
      if (!this.#interrupted.aborted) await sleep(Math.max(0, startAt - now()));
      return await work();
    } finally {
      const next = this.#waiting.shift();
      if (next) next();
      else this.#running--;
    }
  }
}
