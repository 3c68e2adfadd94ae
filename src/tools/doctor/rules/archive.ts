import { type ProblemKind, VERIFY_EVERY_MS } from "../../../server/archive/status.ts";
import { archiveOf, isLagging, isReadOnly, witnessOf } from "../archive-state.ts";
import { type Advice, type Evidence, type Finding, namesOf, type Rule } from "../evidence.ts";
import { HOUR_MS, listed, spanText } from "../wording.ts";

const LAGS = "backup.md#if-the-archive-lags";
const UNUSABLE = "backup.md#if-the-archive-cannot-be-used";
const UNVERIFIED = "backup.md#if-a-verification-fails";
/** One verification may be missed, and the next one takes time. The alert QuorateArchiveNotVerified has the same limits. */
const MAX_VERIFICATION_AGE_MS = 2 * VERIFY_EVERY_MS + 2 * HOUR_MS;
const FIRST_VERIFICATION_MS = HOUR_MS;

type Words = Pick<Finding, "title" | "ifIgnored" | "manual"> & Advice;

const WORDS = new Map<string, Words>(
  Object.entries({
    access: {
      title: "The archive cannot be used",
      ifIgnored:
        "A leader with this problem archives nothing. After the loss of all disks, the writes of that time are gone.",
      nextStep:
        "Check --archive, its storage, and the AWS_* variables or the mount of these members. The members retry by themselves.",
      manual: UNUSABLE,
    },
    unshared: {
      title: "The members do not see the same archive",
      ifIgnored: "After the loss of all disks, a member may find an old state, or none.",
      nextStep: "Make --archive lead to the same place on all members. A file:// directory must be on a shared mount.",
      manual: UNUSABLE,
    },
    keys: {
      title: "The keys do not fit the archive",
      ifIgnored: "New writes may not be archived, or your private key may not restore them.",
      nextStep: "Correct --archive-recipient or --archive-identity-file, and restart these members one at a time.",
      manual: UNUSABLE,
    },
    rival: {
      title: "Another cluster has written to the archive",
      ifIgnored: "After the loss of all disks, the members wait until you choose a timeline.",
      nextStep:
        "If the other cluster still runs, give it --archive-read-only or its own --archive. Find out which timeline has the writes that you need.",
      command: "quorate archive list URL",
      laterSteps: [
        {
          text: "When you know that, choose the timeline. A restore then ignores the writes of the other one.",
          command: "quorate archive choose URL --timeline ID",
        },
      ],
      manual: "backup.md#if-two-clusters-have-written-to-one-archive",
    },
    verification: {
      title: "The verification of the archive has failed",
      ifIgnored: "A restore may fail, and old objects are not pruned.",
      nextStep:
        "Save a snapshot with `quorate backup`. The leader uploads a new base by itself. If the problem stays, check the storage of the archive.",
      manual: UNVERIFIED,
    },
    clock: {
      title: "A wrong clock affects the archive",
      ifIgnored: "A restore to a time may fail, or choose the wrong point in time.",
      nextStep: "Check the time service (NTP) of the members.",
      manual: "monitor.md#settings-that-must-agree",
    },
    retention: {
      title: "The archive is not pruned",
      ifIgnored: "The backup goes on, but the archive grows until its storage is full.",
      nextStep: "Start, upgrade or remove the member whose retention is unknown.",
      manual: "backup.md#verification-pruning-and-their-cost",
    },
  } satisfies Record<ProblemKind, Words>),
);

/** For a kind of a later release. */
const OTHER: Words = {
  title: "The archive has a problem",
  ifIgnored: "A restore may fail.",
  nextStep:
    "Your `quorate` command is too old to explain this problem. Run `quorate doctor` from the same release as the members.",
  manual: UNUSABLE,
};

/** Returns one finding for each kind of problem. */
function reported({ answering }: Evidence): Finding[] {
  const reports = answering.flatMap((member) =>
    Array.from(archiveOf(member)?.problems ?? [], ([kind, text]) => ({ name: member.name, kind, text })),
  );
  return [...new Set(reports.map(({ kind }) => kind))].map((kind) => {
    const own = reports.filter((report) => report.kind === kind);
    const sentences = [...new Set(own.map(({ text }) => text))].map(
      (text) => `${listed(namesOf(own.filter((report) => report.text === text)))}: ${text.replace(/\.$/, "")}.`,
    );
    return {
      kind: `archive-${kind}`,
      severity: "warning",
      ...(WORDS.get(kind) ?? OTHER),
      meaning: sentences.join(" "),
      members: namesOf(own),
    };
  });
}

function incomplete({ answering }: Evidence): Finding | undefined {
  const members = answering.filter(({ vitals }) => vitals.measured?.quorate);
  const without = namesOf(members.filter((member) => !archiveOf(member) && !isReadOnly(member)));
  if (without.length === 0 || without.length === members.length) return undefined;
  return {
    kind: "archive-incomplete",
    severity: "warning",
    title: "Only some members have --archive",
    meaning: `Nothing is archived while ${listed(without)} ${without.length === 1 ? "leads" : "lead"}.`,
    ifIgnored: "After the loss of all disks, the writes of that time may be gone.",
    nextStep: "Give all members the same --archive.",
    manual: LAGS,
    members: without,
  };
}

function lagging({ answering }: Evidence): Finding | undefined {
  const lags = answering
    .flatMap((member) => archiveOf(member) ?? [])
    .filter(isLagging)
    .map(({ lagMs }) => lagMs);
  if (lags.length === 0) return undefined;
  return {
    kind: "archive-lag",
    severity: "warning",
    title: `The archive lacks the writes of the last ${spanText(Math.max(...lags))}`,
    meaning: "The leader cannot upload, or not as fast as clients write. Clients are not affected.",
    ifIgnored: "After the loss of all disks, these writes are gone. If the log grows too long, the archive gets a gap.",
    nextStep: 'Search the log of the leader for "could not archive", which has the cause.',
    manual: LAGS,
  };
}

function unproven(evidence: Evidence): Finding | undefined {
  const witness = witnessOf(evidence);
  if (witness === undefined) return undefined;
  const { at } = evidence.survey;
  const { content, verified } = archiveOf(witness) ?? {};
  const uptimeMs = at - (witness.vitals.measured?.startedAt ?? at);
  if (content && verified ? verified.agoMs <= MAX_VERIFICATION_AGE_MS : uptimeMs <= FIRST_VERIFICATION_MS)
    return undefined;
  const knows = `${witness.name} has run for ${spanText(uptimeMs)}, and knows of no`;
  if (content === undefined) {
    return {
      kind: "archive-no-base",
      severity: "warning",
      title: "The archive has nothing to restore",
      meaning: `${knows} base in the archive.`,
      ifIgnored: "After the loss of all disks, the data is lost.",
      nextStep: 'Save a snapshot with `quorate backup`, and search the log of the leader for "archive".',
      manual: UNUSABLE,
    };
  }
  return {
    kind: "archive-not-verified",
    severity: "warning",
    title: verified ? `The archive was last verified ${spanText(verified.agoMs)} ago` : "The archive is not verified",
    meaning: verified
      ? `A member should verify it every ${spanText(VERIFY_EVERY_MS)}.`
      : `${knows} verification that has passed.`,
    ifIgnored: "Damage stays unnoticed until a restore fails, and old objects are not pruned.",
    nextStep: 'Search the logs of all members for "archive", and verify the archive now.',
    command: "quorate archive verify URL",
    manual: UNVERIFIED,
  };
}

export const archiveProblems: Rule = (evidence) => [
  ...reported(evidence),
  ...[incomplete(evidence) ?? lagging(evidence), unproven(evidence)].flatMap((found) => found ?? []),
];
