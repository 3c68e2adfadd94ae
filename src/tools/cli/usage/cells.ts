/** The texts that `top --clients`, the console and the doctor share. */
import { sizeText } from "../terminal/size-text.ts";
import type { ClientLine, UsageLine } from "./summary.ts";

const countText = (count: number): string => count.toLocaleString("en", { maximumFractionDigits: count < 10 ? 1 : 0 });

const msText = (ms: number): string => (ms < 1_000 ? `${countText(ms)} ms` : `${countText(ms / 1_000)} s`);

export const NUMBER_COLUMNS: readonly (readonly [title: string, cell: (line: UsageLine) => string])[] = [
  ["Load", ({ share }) => `${Math.round(100 * share)}%`],
  ["Requests/s", ({ requests }) => countText(requests)],
  ["In/s", ({ receivedBytes }) => sizeText(Math.round(receivedBytes))],
  ["Out/s", ({ sentBytes }) => sizeText(Math.round(sentBytes))],
  ["Time/s", ({ timeMs }) => msText(timeMs)],
  ["Delay/s", ({ delayMs }) => msText(delayMs)],
  ["Watches", ({ watches }) => countText(watches)],
  ["Leases", ({ leases }) => countText(leases)],
];

export const OTHERS = "(others)";

/** Such as "ann at 10.0.0.7:53122", with one character per byte. */
export const clientLabel = ({ name, address }: ClientLine): string =>
  [name, address === "@" ? "a Unix socket" : address].filter((part) => part !== "").join(" at ") || OTHERS;
