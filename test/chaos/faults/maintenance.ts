/** What an operator does to a cluster in use. */
import { readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { connect } from "node:tls";
import { LAST_RELEASE } from "../../support/released-version.ts";
import { now } from "../events.ts";
import { output } from "../network.ts";
import { root } from "../programs.ts";
import type { SupervisedMember } from "../supervised-member.ts";
import { effectOn, type Faults } from "./fault.ts";

const QUORATE = join(root, "bin/quorate");

/** The fingerprint of the certificate at the peer port. Undefined if the member is not reachable. */
function servedCertificate({ place }: SupervisedMember, pem: Buffer): Promise<string | undefined> {
  return new Promise((resolve) => {
    const socket = connect({ host: place.host, port: place.peerPort, cert: pem, key: pem, rejectUnauthorized: false });
    const end = (fingerprint?: string): void => {
      socket.destroy();
      resolve(fingerprint);
    };
    socket.once("secureConnect", () => end(socket.getPeerCertificate().fingerprint256));
    socket.on("error", () => end()).setTimeout(2_000, end);
  });
}

export const maintenanceFaults: Faults = {
  compaction: {
    async run({ cluster, clients }) {
      const detail = await clients.compact();
      return effectOn(/^to revision \d+$/.test(detail) ? cluster.members : [], detail);
    },
  },
  defragmentation: {
    run: async ({ cluster, victim }) =>
      effectOn((await cluster.operator.call(victim, "maintenance/defragment")) ? [victim] : []),
  },
  backup: {
    async run({ cluster, victim }) {
      const file = join(cluster.directory, "data", `backup-${now()}.db`);
      const { root: user } = cluster.operator;
      const flags = [`--endpoints=${victim.clientUrl}`, "--command-timeout=10s"];
      if (user) flags.push(`--user=${user.name}:${user.password}`);
      const isSaved = await output(QUORATE, "snapshot", "save", file, ...flags).then(
        () => true,
        () => false,
      );
      if (!isSaved) return undefined;
      // A backup that was reported as saved must be intact.
      const status = await output(QUORATE, "snapshot", "status", file);
      rmSync(file);
      return effectOn([victim], status.trim());
    },
  },
  "leader-move": {
    async run({ cluster, random }) {
      const { leader, operator } = cluster;
      const target = random.pick(cluster.others(leader));
      const targetID = (await operator.call(target, "maintenance/status"))?.header.member_id;
      const answer = targetID && (await operator.call(leader, "maintenance/transfer-leadership", { targetID }));
      return effectOn(answer ? [leader, target] : [], `from ${leader.name} to ${target.name}`);
    },
  },
  "certificate-change": {
    async run({ cluster, victim, wait }) {
      const fingerprint = cluster.issueCertificate(victim);
      await wait(1_100);
      const served = await servedCertificate(victim, readFileSync(cluster.pemFileOf(victim)));
      return effectOn(served === fingerprint ? [victim] : [], "shows a new certificate to its peers");
    },
  },
  upgrade: {
    needs: ["git history", "--initial-cluster"],
    async run({ cluster, random, settings }) {
      const { program } = settings;
      const member = random.shuffled(cluster.members).find((member) => member.program !== program);
      if (member === undefined) return undefined;
      member.program = program;
      await member.hold(random.pick(["SIGTERM", "SIGKILL"] as const));
      member.release();
      return effectOn([member], `from ${LAST_RELEASE}`);
    },
  },
};
