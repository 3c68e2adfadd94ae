/** How members are set up, as far as they tell it. */
import type { SurveyedMember } from "./survey.ts";

/** A field is undefined if it is unknown. */
export interface Setup {
  readonly isEtcd: boolean | undefined;
  /** The value of --join, or false without that flag. */
  readonly join: string | false | undefined;
  readonly heals: boolean | undefined;
  /** Also undefined without --cluster-size. */
  readonly size: number | undefined;
}

export const settingOf = ({ id, metrics }: SurveyedMember, setting: string): string | undefined =>
  metrics?.series("quorate_setting_info").find(({ labels }) => labels["member"] === id && labels["setting"] === setting)
    ?.labels["value"];

/** The quota that a member reports is lower than this if its disk has too little free space. Undefined for etcd. */
export const configuredQuotaOf = (member: SurveyedMember): number | undefined =>
  Number(settingOf(member, "quota-backend-bytes")) || undefined;

export const hasReplicaFlag = ({ metrics }: SurveyedMember): boolean => metrics?.get("quorate_replica_flag") === 1;

export const isListedIn = (join: string, { peerUrls }: SurveyedMember): boolean =>
  peerUrls.some((url) => join.split(",").includes(url));

export function setupOf(member: SurveyedMember): Setup {
  const { metrics, vitals } = member;
  const isEtcd = vitals?.measured && vitals.measured.quorate === undefined;
  if (isEtcd) return { isEtcd, join: false, heals: false, size: undefined };
  const told = (setting: string): string | undefined => settingOf(member, setting);
  const join = told("join") !== "none" && told("join");
  const enabled = metrics?.get("quorate_heal_enabled");
  const heals = enabled === undefined ? (join ? true : undefined) : enabled === 1;
  return { isEtcd, join, heals, size: Number(told("cluster-size")) || undefined };
}

/** A field is known if all these members tell the same value. */
export function commonSetup(members: readonly SurveyedMember[]): Setup {
  const [first, ...others] = members.map(setupOf);
  const common = <Key extends keyof Setup>(key: Key) =>
    others.every((other) => other[key] === first?.[key]) ? first?.[key] : undefined;
  return { isEtcd: common("isEtcd"), join: common("join"), heals: common("heals"), size: common("size") };
}
