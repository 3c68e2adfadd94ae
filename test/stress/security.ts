/** Members and clients of a run, with TLS or without. */
import { ApiClient } from "../support/client.ts";
import { type Cluster, quorate, startAll, startCluster } from "../support/cluster.ts";
import { Certificates, createSecureCluster, credentialsIn } from "../support/secure-cluster.ts";

/** The directory of the certificates. The programs that create the load inherit this variable. */
const VARIABLE = "QUORATE_STRESS_CERTIFICATES";

/**
 * If `usesTls`, creates certificates that `startMembers` and `connect` use until `work` has ended. The members then
 * require certificates on all ports.
 */
export async function withSecurity<T>(
  usesTls: boolean,
  work: (certificates: Certificates | undefined) => Promise<T>,
): Promise<T> {
  if (!usesTls) return work(undefined);
  const certificates = new Certificates();
  process.env[VARIABLE] = certificates.files.directory;
  try {
    return await work(certificates);
  } finally {
    delete process.env[VARIABLE];
    certificates.files.remove();
  }
}

export async function startMembers(
  certificates: Certificates | undefined,
  count: number,
  flags: readonly string[] = [],
  binary = quorate,
  env: Readonly<Record<string, string>> = {},
): Promise<Cluster> {
  if (certificates === undefined) return startCluster(count, flags, binary, env);
  const binaries = Array.from({ length: count }, () => binary);
  return startAll(await createSecureCluster(certificates, binaries, flags, env));
}

/** Creates a client of a member that `startMembers` has started. */
export function connect(endpoint: string): ApiClient {
  const directory = process.env[VARIABLE];
  return new ApiClient(endpoint, undefined, directory === undefined ? undefined : credentialsIn(directory));
}
