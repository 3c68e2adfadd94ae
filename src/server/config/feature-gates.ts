import { boolOf, type ConfigError, FlagValueError } from "./flag-values.ts";

interface Gate {
  /** etcd's default. */
  readonly fallback: boolean;
  /**
   * - works: `FeatureGates` has the value.
   * - ignored: the feature has no meaning in Quorate.
   */
  readonly treatment: "works" | "ignored";
  /** For docs/flags.md. */
  readonly reason: string;
}

const gate = (fallback: boolean, treatment: Gate["treatment"], reason: string): Gate => ({
  fallback,
  treatment,
  reason,
});

const ALL_ALPHA = "AllAlpha";

/** The feature gates of etcd 3.6 and 3.7. */
export const gates: ReadonlyMap<string, Gate> = new Map([
  ["CompactHashCheck", gate(false, "works", "compare hashes of compactions; on unless it is set to false")],
  ["InitialCorruptCheck", gate(false, "works", "compare the data with the other members before serving clients")],
  [
    "LeaseCheckpoint",
    gate(
      false,
      "works",
      "keep the remaining time of leases when the leader changes; on unless it is set to false. With true, etcd members use that time too, and each of them needs the gate",
    ),
  ],
  ["LeaseCheckpointPersist", gate(false, "ignored", "checkpoints are stored as soon as the cluster version is 3.6")],
  ["SetMemberLocalAddr", gate(false, "works", "connect to other members from the advertised address")],
  ["StopGRPCServiceOnDefrag", gate(false, "ignored", "defragmentation blocks no requests")],
  ["TxnModeWriteWithSharedBuffer", gate(true, "ignored", "the state store has no such buffer")],
  ["FastLeaseKeepAlive", gate(true, "ignored", "the leader renews leases without waiting for the log")],
  ["PriorityRequest", gate(false, "ignored", "a member limits its proposals before they reach the log")],
  [ALL_ALPHA, gate(false, "works", "turn on all gates that work here, except for gates that you set explicitly")],
  ["AllBeta", gate(false, "ignored", "no beta feature has a meaning in Quorate")],
]);

export type FeatureGates = ReadonlyMap<string, boolean>;

export function leaseCheckpointsOf(given: FeatureGates): "marked" | "as etcd" | "off" {
  const isOn = given.get("LeaseCheckpoint");
  if (isOn === undefined) return "marked";
  return isOn ? "as etcd" : "off";
}

/** Parses `A=true,B=false`. Contains only the gates that are set. Throws ConfigError. */
export function parseFeatureGates(text: string, warnings: string[]): FeatureGates {
  const given = new Map<string, boolean>();
  for (const pair of text.split(",")) {
    if (pair.trim() === "") continue;
    const [name = "", value] = pair.split("=", 2).map((part) => part.trim());
    const refuse = (why: string): ConfigError => new FlagValueError("feature-gates", text, why);
    if (value === undefined) throw refuse(`missing bool value for ${name}: write ${name}=true`);
    const isOn = boolOf(value);
    if (isOn === undefined) throw refuse(`invalid value of ${name}: ${value} is not true or false`);
    const known = gates.get(name);
    if (known === undefined) throw refuse(`unrecognized feature gate: ${name}`);
    if (known.treatment === "ignored" && isOn !== known.fallback) {
      warnings.push(`the feature gate ${name} has no effect in Quorate and is ignored`);
    }
    given.set(name, isOn);
  }
  if (given.get(ALL_ALPHA) !== true) return given;
  const alpha = [...gates].filter(([, { fallback, treatment }]) => !fallback && treatment === "works");
  return new Map([...alpha.map(([name]) => [name, true] as const), ...given]);
}
