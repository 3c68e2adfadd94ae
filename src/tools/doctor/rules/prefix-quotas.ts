import { keyText } from "../../../api/key-text.ts";
import { type PrefixLimit, prefixLimitsIn } from "../../cli/key-space/prefix-limits.ts";
import { limitText } from "../../cli/terminal/limit-text.ts";
import { commandOf, type Rule } from "../evidence.ts";
import { counted, listed, percent } from "../wording.ts";
import { NEARLY_FULL } from "./space.ts";

const MOST_NAMED = 5;

/** A limit of 0 closes a prefix on purpose. */
const shareOf = ({ used = 0, limit }: PrefixLimit): number => (limit === 0 ? 0 : used / limit);
const nameOf = ({ prefix }: PrefixLimit): string => `${keyText(prefix)}*`;

export const fullPrefixes: Rule = (evidence) => {
  const full = evidence.answering
    .flatMap(({ metrics }) => (metrics ? prefixLimitsIn(metrics) : []))
    .filter((limit) => shareOf(limit) >= NEARLY_FULL)
    .sort((a, b) => shareOf(b) - shareOf(a))
    .filter(({ prefix }, at, all) => all.findIndex((other) => other.prefix === prefix) === at);
  const [worst] = full;
  if (worst === undefined) return [];
  const named = full.slice(0, MOST_NAMED).map((limit) => `${nameOf(limit)} has ${limitText(limit)}`);
  const others = full.length - named.length;
  return {
    kind: "prefix-nearly-full",
    severity: "warning",
    title: `The prefix ${nameOf(worst)} takes ${percent(shareOf(worst))} of its limit`,
    meaning: `${listed(named)}.${others > 0 ? ` The limit is also near for ${counted(others, "other prefix", "other prefixes")}.` : ""}`,
    ifIgnored: "Writes that would grow a full prefix fail. All other requests go on.",
    nextStep:
      "Delete keys, or raise --prefix-quota and restart the members one at a time. This shows the largest keys:",
    command: commandOf(evidence, ["space"]),
    manual: "teams.md#limit-a-prefix",
    members: [],
  };
};
