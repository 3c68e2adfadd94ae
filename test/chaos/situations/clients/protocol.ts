/**
 * The lines of JSON between the tests and a driver. A driver is a process that hosts the users of one kind of client.
 * It reads orders from its standard input, writes reports to its standard output, and exits with 0 when its input ends.
 */
import type { Answer, CallKind, ClientSettings, Loss, Pair, WatchName } from "./client.ts";

/** The id of an order to open becomes the id of the user. */
export type Order =
  | { readonly kind: "open"; readonly id: number; readonly settings: ClientSettings }
  | { readonly kind: CallKind; readonly id: number; readonly user: number; readonly value: string };

/** Each order gets one outcome. */
export type Outcome =
  | { readonly kind: "ready"; readonly id: number; readonly lease: string }
  | { readonly kind: "answer"; readonly id: number; readonly answer: Answer }
  | { readonly kind: "failure"; readonly id: number; readonly reason: string; readonly mayBeApplied?: boolean };

export type Report =
  | Outcome
  | { readonly kind: "change"; readonly user: number; readonly watch: WatchName; readonly pair: Pair }
  | { readonly kind: "lost"; readonly user: number; readonly what: Loss; readonly reason: string };
