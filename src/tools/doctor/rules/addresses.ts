/** Problems of the connection from this machine to the cluster. */

import { hexId } from "../../../api/ids.ts";
import { isSamePlace } from "../../../platform/network/address.ts";
import { renewal } from "../advice.ts";
import type { Evidence, Finding, Patient, Rule } from "../evidence.ts";
import type { Failure, FailureKind, Look } from "../look.ts";
import { STATE_WORDS, wordsFor } from "../states.ts";
import { isSuperseded } from "../survey.ts";
import { listed, timeText } from "../wording.ts";

const TLS = "secure.md#enable-tls-for-clients";
const START = "run.md#run-a-cluster-on-several-machines";

export const NO_PROCESS: readonly (FailureKind | undefined)[] = ["refused", "timeout", "no-route", "unknown-host"];

const CAUSES: Readonly<Record<FailureKind, readonly [cause: string, nextStep: string, manual: string]>> = {
  refused: [
    "the connection is refused",
    "No program listens there. Check --endpoints, and start the member. If it exits again, its log says why.",
    "repair.md#repair-a-cluster",
  ],
  timeout: [
    "there is no answer in time",
    "Check the machine, the firewall, and whether the process is paused or overloaded. An etcd that has just started answers only when it has found a majority, so start the others, too.",
    "repair.md#find-out-why-there-is-no-leader",
  ],
  starting: ["the member is starting", STATE_WORDS.starting.nextStep, STATE_WORDS.starting.manual],
  waiting: ["the member waits for others", STATE_WORDS.waiting.nextStep, STATE_WORDS.waiting.manual],
  "no-route": ["there is no way to the address", "Check the machine, the routes, the firewall and the proxy.", START],
  "unknown-host": ["the host name is unknown", "Correct the name in --endpoints, or check the DNS.", START],
  "bad-address": ["the address is not valid", "Write each of --endpoints as HOST:PORT, or as a URL.", START],
  "tls-needed": ["the member expects TLS", "Write https:// in --endpoints, and name the CA with --cacert.", TLS],
  "tls-not-spoken": ["the member does not use TLS", "Write http:// in --endpoints.", TLS],
  "unknown-authority": [
    "the member's certificate is from an unknown CA",
    "Name the CA that has signed it with --cacert.",
    TLS,
  ],
  "wrong-name": [
    "the member's certificate is for another name",
    "Use a name of the certificate in --endpoints, or issue a certificate with this one.",
    TLS,
  ],
  "ended-certificate": [
    "the member's certificate has expired",
    renewal("the member").nextStep,
    "secure.md#renew-certificates",
  ],
  "early-certificate": ["the member's certificate is not valid yet", "Check the clock of this machine.", TLS],
  "client-certificate": [
    "the member requires a valid client certificate",
    "Use --cert and --key, with a certificate for clientAuth that has not expired, from a CA that the member trusts.",
    TLS,
  ],
  "no-member": [
    "something else answers",
    "Name the client port of a member in --endpoints, not its port for peers or metrics.",
    START,
  ],
};

function adviceFor({ kind, state }: Failure): (typeof CAUSES)[FailureKind] {
  const words = wordsFor(state);
  return words === undefined ? CAUSES[kind] : [`the member ${words.does}`, words.nextStep, words.manual];
}

export const causeOf = ({ kind, text, state, isStranger }: Failure): string =>
  state !== undefined || isStranger ? text : CAUSES[kind][0];

/** The user's addresses at which no member answers. */
export const failedLooks = ({ survey }: Evidence): Look[] =>
  survey.looks.filter(({ isGiven, failure }) => isGiven && failure !== undefined);

export const isNothingReachable = ({ survey, answering }: Evidence): boolean =>
  answering.length === 0 && survey.looks.every(({ failure }) => failure !== undefined);

/** Returns " since 03:02" if the time is known for all of these members. They have all been missing since then. */
export function sinceText({ lostAt, answering, survey }: Evidence, members: readonly Patient[]): string {
  const reported = (id: string): number[] =>
    answering.flatMap(({ vitals }) => vitals.measured?.peers.get(id)?.lostAt ?? []);
  const times = members.map(({ id }) => (reported(id).length > 0 ? Math.max(...reported(id)) : lostAt.get(id)));
  const known = times.filter((time) => time !== undefined);
  return known.length === 0 || known.length < members.length ? "" : ` since ${timeText(Math.max(...known), survey.at)}`;
}

/** Returns one problem for each cause. */
function byCause(
  evidence: Evidence,
  looks: readonly Look[],
  rest: (cause: string, urls: string) => Pick<Finding, "severity" | "title" | "ifIgnored">,
): Finding[] {
  const causes = new Map(looks.flatMap(({ failure }) => (failure ? [[adviceFor(failure)[0], failure]] : [])));
  return [...causes.values()].map((example) => {
    const { kind, state } = example;
    const [cause, nextStep, manual] = adviceFor(example);
    const group = looks.filter(({ failure }) => failure && adviceFor(failure)[0] === cause);
    const urls = listed(group.map(({ url }) => url));
    const { ownCertificateEndsAt: end = Number.POSITIVE_INFINITY, survey } = evidence;
    const isOwn = kind === "client-certificate" && end < survey.at;
    const detail = ["timeout", "refused", "tls-needed"].includes(kind)
      ? ""
      : ` The error is: ${group[0]?.failure?.text}`;
    return {
      kind: `unreachable-${kind}`,
      ...rest(isOwn ? `your certificate (--cert) expired at ${timeText(end, survey.at)}` : cause, urls),
      meaning:
        state !== undefined
          ? group.map(({ url, failure }) => `At ${url}, ${failure?.text}.`).join(" ")
          : `At ${urls}, ${cause}.${detail}`,
      nextStep,
      ...(kind === "ended-certificate" && renewal("the member")),
      ...(isOwn && renewal("this machine")),
      manual,
    };
  });
}

export const nothingReachable: Rule = (evidence) => {
  const since = sinceText(evidence, evidence.members);
  const looks = failedLooks(evidence);
  const verb = looks.some(({ failure }) => failure?.state) ? "serves clients" : "can be reached";
  return byCause(evidence, looks, (cause) => ({
    severity: "critical",
    title: `No member ${verb}${since}: ${cause}`,
    ifIgnored: "Clients with the same addresses and settings can neither read nor write.",
  }));
};

/** An address of the user fails, and no member that is down explains it. */
export const badEndpoints: Rule = (evidence) => {
  const { members, hasLeader, answering } = evidence;
  if (!hasLeader && answering.length > 0) return [];
  const owner = ({ url }: Look) => members.find(({ clientUrls }) => clientUrls.some((own) => isSamePlace(own, url)));
  const failed = failedLooks(evidence).filter((look) => !isSuperseded(look));
  const unowned = failed.filter((look) => owner(look) === undefined);
  // The user may know a member under another address than the list does.
  const otherwiseDown = members.filter((member) => !member.isAlive && !failed.some((look) => owner(look) === member));
  const unexplained = unowned.length > otherwiseDown.length ? unowned : [];
  const rest = (cause: string, urls: string) =>
    ({
      severity: "warning",
      title: `${urls} cannot be reached from here: ${cause}`,
      ifIgnored: "Clients with these endpoints have fewer members to change to when one fails.",
    }) as const;
  const isGone = (look: Look): boolean =>
    unexplained.includes(look) && evidence.survey.isListed && NO_PROCESS.includes(look.failure?.kind);
  const looks = [...failed.filter((look) => owner(look)?.isAlive), ...unexplained];
  const nextStep =
    "No member of the cluster has this address. If its member was removed or has moved, take it out of --endpoints and of the settings of clients.";
  return [
    ...byCause(evidence, looks.filter(isGone), rest).map((finding) => ({
      ...finding,
      nextStep,
      manual: "change.md#remove-a-member",
    })),
    ...byCause(
      evidence,
      looks.filter((look) => !isGone(look)),
      rest,
    ),
  ];
};

export const differentClusters: Rule = ({ survey }) => {
  const clusters = new Map<bigint, string[]>();
  for (const { isGiven, status, url } of survey.looks.filter((look) => !isSuperseded(look))) {
    const id = status?.header?.clusterId;
    if (isGiven && id !== undefined) clusters.set(id, [...(clusters.get(id) ?? []), url]);
  }
  if (clusters.size < 2) return [];
  const each = [...clusters].map(([id, urls]) => `The cluster ${hexId(id)} answers at ${listed(urls)}.`);
  return {
    kind: "different-clusters",
    severity: "critical",
    title: `The endpoints belong to ${clusters.size} different clusters`,
    meaning: `${each.join(" ")} The rest of this report is about ${hexId(survey.clusterId ?? 0n)}.`,
    ifIgnored:
      "Clients with these endpoints write to one cluster and read from another, so their data seems to vanish.",
    nextStep:
      "Correct --endpoints. If these should be one cluster, members have started with empty disks and bootstrapped their own. Delete no data directory before you have compared the keys: the smaller cluster may have the only copy.",
    manual: "repair.md#repair-a-cluster",
  };
};

export const refusedLogin: Rule = ({ survey }) => {
  if (!survey.looks.some(({ refusal }) => refusal?.reason === "authFailed")) return [];
  return {
    kind: "login-refused",
    severity: "warning",
    title: "The cluster refuses your user name or password",
    meaning: "Only the checks that need no login were made.",
    ifIgnored: "Problems that only a user can see stay hidden.",
    nextStep: "Correct --user and --password, or ETCDCTL_USER.",
    manual: "secure.md#enable-authentication-users-and-roles",
  };
};

/** Members answer, but neither with their status nor with metrics. Silence must not count as health. */
export const nothingChecked: Rule = ({ answering, survey }) => {
  const refusals = survey.looks.flatMap(({ refusal }) => refusal ?? []);
  if (answering.length > 0 || refusals.some(({ reason }) => reason === "authFailed")) return [];
  if (refusals.length > 0 && refusals.every(({ reason }) => reason === "noLeader")) {
    return {
      kind: "no-leader",
      severity: "critical",
      title: "The members that answer have no leader",
      meaning: "They tell nothing else without a login, and a login needs a leader.",
      ifIgnored: "Writes, linearizable reads and logins fail at these members.",
      nextStep: "Start the missing members, or repair the network.",
      manual: "repair.md#find-out-why-there-is-no-leader",
    };
  }
  return {
    kind: "nothing-checked",
    severity: "warning",
    title: "Members answer, but tell nothing about the cluster",
    meaning: "Neither the status nor the metrics of any member can be read.",
    ifIgnored: "All problems of the cluster stay hidden.",
    nextStep: "Use --user, or name the addresses of /metrics with --metrics-urls.",
    manual: "monitor.md#ask-the-doctor",
  };
};
