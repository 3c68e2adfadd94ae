import { CONDITIONS } from "./disaster.ts";
import { MISTAKE_NAMES } from "./mistakes.ts";

/** What a campaign must have judged, for each seed on average. */
export const EXPECTED_OF_DISASTERS: Readonly<Record<string, number>> = Object.fromEntries(
  [
    ...CONDITIONS.map((condition) => `recovered with a member: ${condition}`),
    ...MISTAKE_NAMES.map((name) => `recovered after a mistake: ${name}`),
    "recovered after a partition",
    ...["heal", "force-new-cluster", "restore"].map((command) => `recovered with ${command}`),
  ].map((name) => [name, 0.01]),
);
