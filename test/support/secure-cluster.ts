import { readFileSync } from "node:fs";
import { join } from "node:path";
import { type ChannelCredentials, credentials } from "@grpc/grpc-js";
import { type Authority, type Certificate, CertificateFiles, createAuthority } from "./certificates.ts";
import { Cluster, createCluster, type Place, quorate } from "./cluster.ts";

/** The files of a cluster whose members require certificates on all ports. */
export class Certificates {
  readonly authority: Authority = createAuthority();
  readonly files = new CertificateFiles();
  readonly client: Certificate;

  constructor() {
    this.client = this.authority.issue("client", "clientAuth");
    this.files.text("ca.crt", this.authority.cert);
    this.files.write("client", this.client);
    this.issue(this.authority);
  }

  /** Writes new certificates for the members, which all use the same files. */
  issue(authority: Authority): void {
    this.files.write("member", authority.issue("member", "both"));
  }

  readonly path = (file: string): string => join(this.files.directory, file);

  /** As flags of a member. Flags that come later replace earlier ones. */
  readonly flagsOf = (place: Place): readonly string[] => [
    ...httpsFlags(place),
    ...["", "peer-"].flatMap((prefix) => [
      `--${prefix}cert-file=${this.path("member.crt")}`,
      `--${prefix}key-file=${this.path("member.key")}`,
      `--${prefix}trusted-ca-file=${this.path("ca.crt")}`,
      `--${prefix}client-cert-auth`,
    ]),
  ];

  /** Lets each `etcdctl` of this process show the client's certificate. */
  useForEtcdctl(): void {
    for (const [name, file] of Object.entries({ CACERT: "ca.crt", CERT: "client.crt", KEY: "client.key" })) {
      process.env[`ETCDCTL_${name}`] = this.path(file);
    }
  }
}

export const httpsFlags = ({ client, peer }: Place): string[] => [
  ...["listen-client", "advertise-client"].map((flag) => `--${flag}-urls=https://127.0.0.1:${client}`),
  ...["listen-peer", "initial-advertise-peer"].map((flag) => `--${flag}-urls=https://127.0.0.1:${peer}`),
];

export function initialWithHttps(places: readonly Place[]): string {
  return `--initial-cluster=${places.map(({ name, peer }) => `${name}=https://127.0.0.1:${peer}`).join()}`;
}

/** Members of these programs, with free ports and a directory of their own, not started. */
export async function createSecureCluster(
  certificates: Certificates,
  binaries: readonly string[] = [quorate, quorate, quorate],
  extraFlags: readonly string[] | ((position: number) => readonly string[]) = [],
  env: Readonly<Record<string, string>> = {},
): Promise<Cluster> {
  const flagsOf = (place: Place, all: readonly Place[]) => [
    initialWithHttps(all),
    ...certificates.flagsOf(place),
    ...(typeof extraFlags === "function" ? extraFlags(all.indexOf(place)) : extraFlags),
  ];
  const { members, directory } = await createCluster(binaries.length, flagsOf, binaries, env);
  return new Cluster(members, directory, credentialsIn(certificates.files.directory));
}

/** What a client needs to connect to these members. `directory` is that of the certificates. */
export function credentialsIn(directory: string): ChannelCredentials {
  const read = (file: string): Buffer => readFileSync(join(directory, file));
  return credentials.createSsl(read("ca.crt"), read("client.key"), read("client.crt"));
}
