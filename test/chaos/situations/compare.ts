/** Compares the harms of Quorate with those of etcd. */
import type { Harm, HarmsBySubject } from "./harms.ts";

/** A figure is clearly above another one if it exceeds the other by more than `plus` and `share` of the other together. */
export const MARGINS: Readonly<Record<Harm, { readonly plus: number; readonly share: number; readonly unit?: "s" }>> = {
  // An election takes 1 to 2 s by chance, and a user begins two calls in that second.
  "failed calls": { plus: 2, share: 0.25 },
  "lost busy watch": { plus: 0, share: 0 },
  "lost quiet watch": { plus: 0, share: 0 },
  "lost lease": { plus: 0, share: 0 },
  // The election, the next write and a client's next attempt each vary by a second. Backoffs grow with the outage.
  silence: { plus: 3, share: 0.25, unit: "s" },
  recovery: { plus: 3, share: 0.25, unit: "s" },
  // A new leader gives the dead lease its full 5 s again, and one more election is no harm in itself.
  lifetime: { plus: 5, share: 0, unit: "s" },
  // A kind of client has up to three users, and each may need five connections to move.
  connections: { plus: 15, share: 0.5 },
};

/** One run of each store. */
export interface Round {
  readonly quorate: HarmsBySubject;
  readonly etcd: HarmsBySubject;
}

export interface Difference {
  readonly subject: string;
  readonly harm: Harm;
  /** The figures of each round. */
  readonly quorate: readonly number[];
  readonly etcd: readonly number[];
}

export interface Comparison {
  /** "suspect": some harm was clearly above etcd's in the only round, so a second round must decide. */
  readonly verdict: "better" | "equal" | "worse" | "suspect";
  readonly above: readonly Difference[];
  readonly below: readonly Difference[];
}

function exceeds(harm: Harm, figures: readonly number[], others: readonly number[]): boolean {
  const { plus, share } = MARGINS[harm];
  return figures.every((figure, round) => figure > (others[round] as number) * (1 + share) + plus);
}

/** A difference counts only if every round has it. */
export function compare(rounds: readonly [Round, ...Round[]]): Comparison {
  const differences = Object.keys(rounds[0].quorate).flatMap((subject) =>
    (Object.keys(MARGINS) as Harm[]).flatMap((harm) => {
      const figuresOf = (store: keyof Round): number[] =>
        rounds.flatMap((round) => round[store][subject]?.[harm] ?? []);
      const [quorate, etcd] = [figuresOf("quorate"), figuresOf("etcd")];
      return quorate.length === rounds.length && etcd.length === rounds.length
        ? [{ subject, harm, quorate, etcd }]
        : [];
    }),
  );
  const above = differences.filter(({ harm, quorate, etcd }) => exceeds(harm, quorate, etcd));
  const below = differences.filter(({ harm, quorate, etcd }) => exceeds(harm, etcd, quorate));
  if (above.length > 0) return { verdict: rounds.length > 1 ? "worse" : "suspect", above, below };
  return { verdict: below.length > 0 ? "better" : "equal", above, below };
}

/** For example "Go/one failed calls 12, 11 (etcd 0, 0)". */
export function differenceText({ subject, harm, quorate, etcd }: Difference): string {
  const { unit } = MARGINS[harm];
  const text = (figures: readonly number[]): string => `${figures.join(", ")}${unit ? ` ${unit}` : ""}`;
  return `${subject} ${harm} ${text(quorate)} (etcd ${text(etcd)})`;
}
