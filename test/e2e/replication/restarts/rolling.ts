import { rpcs } from "../../../../proto/generated/services.ts";
import { type Cluster, createCluster, quorate } from "../../../support/cluster.ts";
import { Certificates, createSecureCluster } from "../../../support/secure-cluster.ts";
import { CLIENTS, LoadProcess } from "./load-process.ts";

const WRITERS = 8;
/** The first of every three is that of the leader. */
const RESTARTS = 4;
const PASSWORD = "secret";

export interface Rolling {
  readonly flags?: readonly string[];
  readonly client: keyof typeof CLIENTS;
  /** With TLS on all ports, and a login. */
  readonly isSecure: boolean;
}

/** Restarts the three members of a new cluster with SIGTERM, one at a time and under load. */
export async function roll({ flags = [], client, isSecure }: Rolling) {
  const tls = isSecure ? new Certificates() : undefined;
  const cluster = await (tls ? createSecureCluster(tls, [quorate, quorate, quorate], flags) : createCluster(3, flags));
  let load: LoadProcess | undefined;
  try {
    const command = await CLIENTS[client](cluster.directory);
    await cluster.start();
    if (isSecure) await enableUsers(cluster);
    const endpoints = cluster.endpoints.map((endpoint) => `${isSecure ? "https" : "http"}://${endpoint}`);
    const certificates = tls?.files.directory;
    load = new LoadProcess(command, { endpoints, writers: WRITERS, certificates, password: PASSWORD });
    await load.morePuts(500);
    for (let done = 0; done < RESTARTS; done++) {
      const leader = await cluster.leader();
      const member = [leader, ...cluster.others(leader)][done % 3] ?? leader;
      await cluster.restart([member], "SIGTERM");
      await load.morePuts(100);
    }
    const applied = await load.finish();
    return { applied, puts: load.puts, events: load.events, failures: load.failures };
  } finally {
    load?.kill();
    await cluster.destroy();
    tls?.files.remove();
  }
}

/** `client` is the name in the certificate with which this process asks for the leader. */
async function enableUsers(cluster: Cluster): Promise<void> {
  const api = cluster.client();
  await api.unary(rpcs.AuthRoleAdd, { name: "root" });
  for (const name of ["root", "client"]) {
    await api.unary(rpcs.AuthUserAdd, { name, password: PASSWORD });
    await api.unary(rpcs.AuthUserGrantRole, { user: name, role: "root" });
  }
  await api.unary(rpcs.AuthAuthEnable, {});
}
