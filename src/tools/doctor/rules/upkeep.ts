/** What an operator has to look after: versions, certificates, backups and users. */

import { isLocal } from "../../../platform/network/address.ts";
import { ROTATION, renewal } from "../advice.ts";
import { archiveHealth } from "../archive-state.ts";
import type { Finding } from "../evidence.ts";
import { type Answering, commandOf, type Evidence, namesOf, type Rule } from "../evidence.ts";
import type { CertificateEnd } from "../handshake.ts";
import { idAt } from "../survey.ts";
import { capitalized, listed, spanText, timeText } from "../wording.ts";

/** Only the metrics tell Quorate from etcd. */
export function programOf({ version, measured }: Answering["vitals"]): string {
  if (measured === undefined) return version;
  return measured.quorate === undefined ? `etcd ${version}` : `Quorate ${measured.quorate.version}`;
}

export const versions: Rule = ({ answering }) => {
  const measured = answering.filter(({ vitals }) => vitals.measured !== undefined);
  const compared = measured.length > 1 ? measured : answering;
  // Members of one version of Quorate can have different values of --etcd-version.
  const played = new Set(measured.flatMap(({ vitals }) => (vitals.measured?.quorate ? [vitals.version] : [])));
  const textOf = ({ vitals }: Answering): string => {
    if (compared !== measured) return vitals.version;
    return `${programOf(vitals)}${played.size > 1 && vitals.measured?.quorate ? ` as etcd ${vitals.version}` : ""}`;
  };
  const texts = [...new Set(compared.map(textOf))];
  if (texts.length < 2) return [];
  const isMixed = played.size > 0 && measured.some(({ vitals }) => vitals.measured?.quorate === undefined);
  const common = {
    meaning: texts
      .map((text) => `${text}: ${listed(namesOf(compared.filter((each) => textOf(each) === text)))}.`)
      .join(" "),
    ifIgnored: "The members can behave differently, and the cluster has only the features that all of them have.",
    members: namesOf(compared),
  };
  if (isMixed && texts.length === 2) {
    return {
      ...common,
      kind: "mixed-programs",
      severity: "notice",
      title: "The cluster has members of both etcd and Quorate",
      nextStep: "Finish the change, one member at a time, unless the mix is intended.",
      manual: "from-etcd.md#replace-etcd-in-place",
    };
  }
  const tooOld = namesOf(measured.filter(({ vitals }) => /^0\.[0-7]\./.test(vitals.measured?.quorate?.version ?? "")));
  return {
    ...common,
    kind: "different-versions",
    severity: "warning",
    title: `The members run different versions: ${listed(texts)}`,
    nextStep:
      tooOld.length > 0
        ? `A rolling upgrade goes through 0.8.0, so upgrade ${listed(tooOld)} to that release first.`
        : "Finish the upgrade, one member at a time.",
    manual: "change.md#upgrade",
  };
};

/** The last part of the warning time is critical: two days of the default two weeks. */
const CRITICAL_SHARE = 1 / 7;

/** Certificates that end at the same time are one problem: they are the same, or were issued together. */
export const certificates: Rule = ({ survey, members, answering, ownCertificateEndsAt, options }) => {
  const all: (CertificateEnd & { readonly name?: string })[] = [
    ...answering.flatMap(({ name, vitals }) =>
      (vitals.measured?.quorate?.certificates ?? []).map((end) => ({ ...end, name })),
    ),
    ...survey.looks.flatMap((look) => {
      // The problem of the address already says so.
      if (look.isGiven && look.failure?.kind === "ended-certificate") return [];
      const owner = members.find(({ id, clientUrls }) => id === idAt(look) || clientUrls.includes(look.url));
      return (look.handshake?.certificates ?? []).map((end) => ({ ...end, name: owner?.name ?? look.url }));
    }),
    ...(ownCertificateEndsAt === undefined
      ? []
      : [{ what: `your certificate ${options.cert}`, endsAt: ownCertificateEndsAt }]),
  ];
  const isReported = (owner: string | undefined): boolean =>
    members.some(({ name, fault }) => name === owner && fault?.kind === "certificate" && fault.hasExpired);
  const soon = all
    .filter(({ endsAt }) => endsAt - survey.at < options.certificateWarningMs)
    .filter(({ name, endsAt, isAuthority }) => endsAt >= survey.at || isAuthority || !isReported(name))
    .sort((a, b) => a.endsAt - b.endsAt);
  const problems: Finding[] = [];
  for (let [first] = soon; first !== undefined; [first] = soon) {
    const { endsAt } = first;
    const endsWithFirst = (other: CertificateEnd): boolean =>
      other.endsAt - endsAt < 60_000 && other.endsAt < survey.at === endsAt < survey.at;
    const group = soon.splice(0, soon.findLastIndex(endsWithFirst) + 1);
    const names = [...new Set(group.flatMap(({ name }) => name ?? []))];
    const left = endsAt - survey.at;
    const subject = names.length === 0 ? "Your certificate (--cert)" : `A certificate of ${listed(names)}`;
    const whats = [...new Set(group.map(({ what }) => what))];
    problems.push({
      kind: "certificate-ends",
      severity: left < CRITICAL_SHARE * options.certificateWarningMs ? "critical" : "warning",
      title: left < 0 ? `${subject} expired ${spanText(-left)} ago` : `${subject} expires in ${spanText(left)}`,
      meaning: `${capitalized(listed(whats))}: valid until ${timeText(endsAt, survey.at)}.`,
      ifIgnored:
        "Once it has expired, new connections that depend on it fail. Open ones continue, which hides the fault until a restart.",
      ...(group.some(({ isAuthority }) => isAuthority) ? ROTATION : renewal(listed(names) || "this machine")),
      manual: "secure.md#renew-certificates",
      members: names,
    });
  }
  return problems;
};

/** A member tells only the earliest end. Its log has the names. */
export const clientCertificates: Rule = ({ survey, answering, ownCertificateEndsAt, options }) => {
  const soon = answering.flatMap(({ name, metrics }) => {
    const endsAt =
      (metrics?.get("quorate_certificate_client_expiry_timestamp_seconds") ?? Number.POSITIVE_INFINITY) * 1_000;
    // The doctor is a client too, and `certificates` reports its certificate.
    return endsAt - survey.at < options.certificateWarningMs && endsAt !== ownCertificateEndsAt ? { name, endsAt } : [];
  });
  if (soon.length === 0) return [];
  const names = soon.map(({ name }) => name);
  const left = Math.min(...soon.map(({ endsAt }) => endsAt)) - survey.at;
  return {
    kind: "certificate-ends",
    severity: left < CRITICAL_SHARE * options.certificateWarningMs ? "critical" : "warning",
    title: `A certificate of an application ${left < 0 ? `expired ${spanText(-left)} ago` : `expires in ${spanText(left)}`}`,
    meaning: `The application has used ${listed(names)} within the last hour. In the last 14 days of the certificate, the log there names the application: search for "a client's certificate".`,
    ifIgnored: "Once the certificate has expired, the application cannot open new connections.",
    ...renewal("the application"),
    nextStep:
      "Renew the certificate, copy the new tls.crt to the application, and let the application connect again. If it has the new file already, only the new connection is missing.",
    manual: "secure.md#renew-certificates",
  };
};

/** When the members last sent a backup, 0 for never. Undefined if a member cannot tell for the whole allowed age. */
export function reportedBackup(evidence: Evidence): number | undefined {
  const { members, survey, options } = evidence;
  const { state, lagMs = Number.POSITIVE_INFINITY } = archiveHealth(evidence);
  const isRecent = lagMs <= options.backupAgeMs;
  if (isRecent && state === "has-base") return survey.at - lagMs;
  const reports = members.map(({ vitals }) => ({
    at: vitals?.measured?.quorate?.backupAt,
    since: vitals?.measured?.startedAt,
  }));
  const newest = Math.max(0, ...reports.map(({ at }) => at ?? 0));
  const limit = survey.at - options.backupAgeMs;
  const isComplete =
    reports.length > 0 && reports.every(({ at, since }) => at !== undefined && since !== undefined && since < limit);
  const mayBeArchived = isRecent && state === "unknown";
  return newest >= limit || (isComplete && !mayBeArchived) ? newest : undefined;
}

export const oldBackup: Rule = (evidence) => {
  const { backups, options, survey, hasLeader, answering } = evidence;
  if (backups?.damaged !== undefined) return [];
  const at = backups === undefined ? reportedBackup(evidence) : (backups.newest?.at ?? 0);
  if (at === undefined || (at > 0 && survey.at - at <= options.backupAgeMs)) return [];
  const directory = backups?.isDirectory ? options.backups : undefined;
  const canSave = hasLeader && answering.length > 0;
  const meaning = (): string => {
    if (backups === undefined) return `No member has sent a backup in the last ${spanText(options.backupAgeMs)}.`;
    if (backups.newest !== undefined) return `${backups.newest.path} is from ${timeText(at, survey.at)}.`;
    return backups.error ?? `No complete snapshot of this cluster is at ${options.backups}.`;
  };
  return {
    kind: at === 0 ? "no-backup" : "old-backup",
    // The user has not asked for backups, and may make them in another way.
    severity: at === 0 && backups === undefined ? "notice" : "warning",
    title: at === 0 ? "No backup was found" : `The newest backup is ${spanText(survey.at - at)} old`,
    meaning: meaning(),
    ifIgnored: `After a wrong delete or the loss of all disks, ${at === 0 ? "the data" : "every later change"} is lost.`,
    nextStep: `Check the job that makes the backups, and make one now${canSave ? ":" : "."}`,
    ...(canSave && { command: commandOf(evidence, ["backup", directory ?? "backups"]) }),
    manual: "backup.md#back-up-to-a-snapshot-file",
  };
};

export const damagedBackup: Rule = (evidence) => {
  const { backups, options, survey, hasLeader } = evidence;
  if (backups?.damaged === undefined) return [];
  const { damaged, newest, isDirectory } = backups;
  const rest =
    newest === undefined
      ? "There is no intact one."
      : `The next one is ${newest.path}, from ${timeText(newest.at, survey.at)}.`;
  return {
    kind: "damaged-backup",
    severity: "warning",
    title: "The newest backup is damaged",
    meaning: `${damaged} is incomplete, or its checksum is wrong. ${rest}`,
    ifIgnored: "A restore refuses this file.",
    nextStep: `Check the disk of the backups, and make a new one${hasLeader ? ":" : "."}`,
    ...(hasLeader && { command: commandOf(evidence, ["backup", (isDirectory && options.backups) || "backups"]) }),
    manual: "backup.md#back-up-to-a-snapshot-file",
  };
};

export const missingProtection: Rule = ({ answering }) => {
  // Such a member serves no client yet, and may be about to enable authentication or to receive it from the leader.
  const reasonsOf = ({ vitals, state }: Answering): readonly string[] =>
    state?.name === "starting" || state?.name === "joining" ? [] : (vitals.measured?.quorate?.missingProtections ?? []);
  return [...new Set(answering.flatMap(reasonsOf))].map((reason) => {
    const members = namesOf(answering.filter((member) => reasonsOf(member).includes(reason)));
    return {
      kind: "missing-protection",
      severity: "warning",
      title: `A setting of ${listed(members)} asks for protection that is not in effect`,
      meaning: `${reason}.`,
      ifIgnored: "The cluster or its data is less protected than the settings suggest.",
      nextStep: "Follow that advice. After a change of the settings, restart one member at a time.",
      manual: "secure.md#settings-that-do-not-protect",
      members,
    };
  });
};

/** Matters only if other machines can connect without a certificate. */
export const usersOff: Rule = (evidence) => {
  const { survey, members } = evidence;
  const open = survey.looks.filter(({ hasUsers, handshake }) => hasUsers === false && !handshake?.asksForCertificate);
  const guarded = survey.looks.some(({ handshake }) => handshake?.asksForCertificate);
  // A member can have an open port for its own machine beside a guarded one.
  const advertised = members
    .flatMap(({ clientUrls }) => clientUrls)
    .filter((url) => !guarded || url.startsWith("http:"));
  const [exposed] = [...open.filter(({ isGiven }) => isGiven).map(({ url }) => url), ...advertised].filter(
    (url) => !isLocal(url),
  );
  if (open.length === 0 || exposed === undefined) return [];
  return {
    kind: "users-off",
    severity: "notice",
    title: "Every client in the network may read and change everything",
    meaning: `Authentication is disabled, and ${exposed} requires no client certificate.`,
    ifIgnored: "Whoever reaches that address can read all keys, delete them, and remove members.",
    nextStep: "Require client certificates, or add users and enable authentication. The first user is root:",
    command: commandOf(evidence, ["user", "add", "root"]),
    manual: "secure.md#enable-authentication-users-and-roles",
  };
};
