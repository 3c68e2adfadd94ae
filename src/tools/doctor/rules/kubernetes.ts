/** Problems of members that are the pods of a StatefulSet. */
import { namesOf, type Patient, type Rule } from "../evidence.ts";
import { listed } from "../wording.ts";

/** SET-ORDINAL.SERVICE.NAMESPACE.svc, in characters that are safe in a shell. */
const POD_URL = /^https?:\/\/([a-z\d][a-z\d-]*)-(\d+)\.[a-z\d-]+\.([a-z\d][a-z\d-]*)\.svc[.:]/;

function podOf(member: Patient) {
  const [, set, ordinal, namespace] = POD_URL.exec(member.peerUrls[0] ?? "") ?? [];
  return { ...member, ordinal: Number(ordinal), owner: `statefulset ${set} --namespace ${namespace}` };
}

/** `kubectl scale` deletes the last pods, and their names leave the DNS. A pod that waits for a node has no name there either. */
export const scaledDown: Rule = ({ members, voters, majority }) => {
  const pods = members
    .filter(({ role }) => role !== "replica")
    .map(podOf)
    .sort((a, b) => a.ordinal - b.ordinal);
  const owner = pods[0]?.owner;
  if (!pods.every((pod, at) => pod.ordinal === at && pod.owner === owner)) return [];
  const kept = pods.findLastIndex(({ isAlive, failure }) => isAlive || failure?.kind !== "unknown-host") + 1;
  const gone = namesOf(pods.slice(kept));
  if (kept === 0 || gone.length === 0) return [];
  const isLastMajority = voters.filter(({ isAlive }) => isAlive).length === majority;
  return {
    kind: "scaled-down",
    severity: "warning",
    title: `The StatefulSet seems to be scaled to ${kept}, but the cluster still has ${pods.length} members`,
    meaning: `The DNS knows no pod for ${listed(gone)}. \`kubectl scale\` stops pods, but removes no members.`,
    ifIgnored: `A leader still needs ${majority} of ${voters.length} voters.${isLastMajority ? " One more restart costs the majority." : ""}`,
    nextStep:
      "Bring the pods back. To shrink afterwards, set replicaCount with `helm upgrade`, in Helm 4 with --force-conflicts.",
    laterSteps: [{ text: "If `kubectl get pods` lists the missing pods, find out why they do not start." }],
    command: `kubectl scale ${owner} --replicas ${pods.length}`,
    manual: "kubernetes.md#after-kubectl-scale",
    members: gone,
  };
};
