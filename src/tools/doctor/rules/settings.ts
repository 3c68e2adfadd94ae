/** Settings that must be the same on all members. A member that does not tell a setting is left out. */
import { type Evidence, type Finding, namesOf, type Rule } from "../evidence.ts";
import { listed, spanText } from "../wording.ts";

const MANUAL = "monitor.md#settings-that-must-agree";
const REFUSALS = "One member accepts requests that another one refuses.";
const FULL = "The member with the lowest limit stops the writes of the whole cluster when it is full.";
const EFFECTS = new Map([
  ["join", "A member that loses its disk may not find the cluster, or may bootstrap another one."],
  ["standby", "After a move, a member that loses its disk may not find the cluster."],
  ["cluster-size", "A restart may remove a member that should stay."],
  ["archive", "Only the leader archives. After the loss of all disks, the writes under another leader may be gone."],
  ["archive-recipient", "Each leader encrypts for its own recipients, so your key may not open the whole archive."],
  ["archive-read-only", "The cluster writes to the archive under some leaders, and has no backup under the others."],
  ["archive-retention", "The longest retention counts, so the archive may be larger than you expect."],
  ["quota-backend-bytes", FULL],
  ["memory-limit", FULL],
  [
    "auto-compaction-before-quota",
    "One member drops the history of all, and the others may still raise the alarm NOSPACE.",
  ],
  ["trusted-ca-file", "One member accepts client certificates that another one refuses."],
  ["peer-trusted-ca-file", "Members may refuse each other's certificates at their next connection."],
]);

/** Returns the names of the members, by setting and value. */
function valuesOf({ members }: Evidence): Map<string, Map<string, string[]>> {
  const settings = new Map<string, Map<string, string[]>>();
  for (const member of members) {
    // What a peer has heard can be a minute old, so it counts only if the member's own metrics cannot be read.
    const series = (member.metrics ? [member] : members).flatMap(
      ({ metrics }) => metrics?.series("quorate_setting_info") ?? [],
    );
    const told = new Map(
      series.flatMap(({ labels }) => (labels["member"] === member.id ? [[labels["setting"], labels["value"]]] : [])),
    );
    for (const [setting = "", value = ""] of told) {
      const values = settings.get(setting) ?? new Map<string, string[]>();
      settings.set(setting, values.set(value, [...(values.get(value) ?? []), member.name]));
    }
  }
  return settings;
}

export const differentSettings: Rule = (evidence) =>
  [...valuesOf(evidence)].flatMap(([setting, values]): Finding | [] => {
    // `archiveProblems` reports members without an archive.
    const isReported = (name: string): boolean => evidence.members.some((each) => each.name === name && each.metrics);
    if (setting === "archive" && values.has("none") && [...values.values()].every((names) => names.some(isReported)))
      values.delete("none");
    const groups = [...values].sort(([, a], [, b]) => b.length - a.length);
    const [most, next] = groups.map(([, names]) => names.length);
    if (next === undefined) return [];
    const members = groups.slice(most === next ? 0 : 1).flatMap(([, names]) => names);
    const isFile = setting.endsWith("-ca-file");
    const each = groups.map(([value, names]) => `${listed(names)}: ${value}.`).join(" ");
    return {
      kind: "different-settings",
      severity: "warning",
      title: `--${setting} differs ${most === next ? "between" : "on"} ${listed(members)}`,
      meaning: isFile ? `The SHA-256 fingerprints of the trusted CAs begin as follows. ${each}` : each,
      ifIgnored: EFFECTS.get(setting) ?? REFUSALS,
      nextStep: isFile
        ? `Give all members the same certificates in --${setting}. A changed file needs no restart.`
        : `Give all members the same --${setting}, and restart them one at a time. If such a change is under way, finish it.`,
      manual: MANUAL,
      members,
    };
  });

export const differentClocks: Rule = ({ members }) => {
  const views = members.map((from) => {
    const ofPeer = (metric: string, id: string) =>
      from.metrics?.series(metric).filter(({ labels }) => labels["peer"] === id) ?? [];
    const offsets = members.flatMap(({ id, name }) =>
      ofPeer("quorate_peer_clock_offset_seconds", id).map(({ value: seconds }) => ({
        name,
        seconds,
        differs: ofPeer("quorate_setting_differs", id).some(
          ({ labels, value }) => labels["setting"] === "clock" && value === 1,
        ),
      })),
    );
    const others = offsets.filter(({ differs }) => differs);
    return { from, others, agreeing: offsets.length - others.length };
  });
  // The clock that agrees with the most others is probably right.
  const [view] = views.filter(({ others }) => others.length > 0).sort((a, b) => b.agreeing - a.agreeing);
  if (view === undefined) return [];
  const { from, others, agreeing } = view;
  const names = namesOf(agreeing > 0 ? others : [from, ...others]);
  return {
    kind: "different-clocks",
    severity: "warning",
    title: `The clock differs ${agreeing > 0 ? "on" : "between"} ${listed(names)}`,
    meaning: others
      .map(
        ({ name, seconds }) =>
          `${name} is ${spanText(Math.abs(seconds) * 1_000)} ${seconds > 0 ? "ahead of" : "behind"} ${from.name}.`,
      )
      .join(" "),
    ifIgnored:
      "A restore to a time may choose the wrong point in time, and certificates and signed tokens expire at different times.",
    nextStep: `Check the time service (NTP) of ${listed(names)}. No member needs a restart.`,
    manual: MANUAL,
    members: names,
  };
};
