import { generateKeyPairSync } from "node:crypto";
import { type Cluster, createCluster } from "../../test/support/cluster.ts";
import { authority, craft, places, uses } from "../../test/support/crafted.ts";
import { freePorts } from "../../test/support/ports.ts";
import { Certificates, createSecureCluster } from "../../test/support/secure-cluster.ts";
import { chosenParts } from "../peers/parts.ts";
import { type Store, storesOf } from "../peers/stores.ts";

/** The options that choose the stores, for `parseArgs`. */
export const STORE_OPTIONS = {
  stores: { type: "string", default: "etcd,quorate" },
  versus: { type: "string" },
  "quorate-flags": { type: "string", default: "" },
} as const;

export const STORE_USAGE = `  --stores NAME,...  of etcd and quorate (both)
  --versus DIR,...   also measure other built checkouts of Quorate
  --quorate-flags="..."  flags for the members of this checkout, but not for those of --versus`;

export interface StoreChoice {
  readonly stores: string;
  readonly versus?: string | undefined;
  readonly "quorate-flags": string;
}

const FLAGS = [
  // etcd would log each slow request, and each client that leaves during its handshake.
  "--log-level=error",
  // A fast machine would reach the default quota before the next compaction.
  `--quota-backend-bytes=${8 * 2 ** 30}`,
];

/** With TLS on a shared port, etcd passes gRPC through Go's slower HTTP server, and advises against that. */
const HTTP_FLAG = "--listen-client-http-urls=";

/** The files have RSA keys of 2,048 bits, as those of kubeadm do. The kind of key determines the cost of a handshake. */
export function rsaCertificates(): Certificates {
  const newKey = () => generateKeyPairSync("rsa", { modulusLength: 2_048 }).privateKey;
  const certificates = new Certificates();
  const issuer = craft({ name: "ca", key: newKey(), extensions: [authority()] });
  certificates.files.text("ca.crt", issuer.cert);
  // The agents of a fleet share the cores with the members, and an elliptic curve makes their part of a handshake cheap.
  const agentKey = generateKeyPairSync("ec", { namedCurve: "P-256" }).privateKey;
  for (const [name, ownKey] of Object.entries({ member: newKey(), client: newKey(), agent: agentKey })) {
    const extensions = [places("localhost", "127.0.0.1"), uses("server", "client")];
    const { cert, key } = craft({ name, key: ownKey, extensions }, issuer);
    certificates.files.write(name, { name, cert, key: key.export({ type: "pkcs8", format: "pem" }).toString() });
  }
  return certificates;
}

/** Without certificates, the members use no TLS. */
export function chosenStores(choice: StoreChoice, certificates?: Certificates, count = 3): Store[] {
  // The members run on the Node that the output names.
  process.env["QUORATE_NODE"] = process.execPath;
  const names = [...chosenParts(choice.stores.split(","), ["etcd", "quorate"])];
  const quorateFlags = choice["quorate-flags"].match(/\S+/g) ?? [];
  return storesOf(names, choice.versus, (binary, flags) => start(certificates, count, binary, flags), quorateFlags);
}

export const httpUrlsOf = ({ members }: Cluster): string[] =>
  members.flatMap(({ flags }) =>
    flags.filter((flag) => flag.startsWith(HTTP_FLAG)).map((flag) => flag.slice(HTTP_FLAG.length)),
  );

/** With certificates, the members require them from clients and peers. */
async function start(
  certificates: Certificates | undefined,
  count: number,
  binary: string,
  flags: readonly string[],
): Promise<Cluster> {
  const httpPorts = await freePorts(count);
  const flagsOf = (position: number) => [
    ...FLAGS,
    `${HTTP_FLAG}${certificates ? "https" : "http"}://127.0.0.1:${httpPorts[position]}`,
    ...flags,
  ];
  const cluster = certificates
    ? await createSecureCluster(certificates, Array<string>(count).fill(binary), flagsOf)
    : await createCluster(count, (place, all) => flagsOf(all.indexOf(place)), binary);
  try {
    // `cluster.start` would wait for a line that the members do not log at this level.
    for (const member of cluster.members) member.start();
    await cluster.leader(60_000);
    return cluster;
  } catch (error) {
    await cluster.destroy();
    throw error;
  }
}
