import { createPublicKey, type KeyObject } from "node:crypto";
import { ShownCertificate } from "../../platform/tls/shown-certificate.ts";
import { ownCommand } from "../command-line.ts";
import { messageOf } from "../etcdctl/failure.ts";
import type { Terminal } from "../subcommand.ts";
import { Authority, addKey } from "./authority.ts";
import { Folder, PUBLIC } from "./folder.ts";
import { addSettings, FOUNDERS, PASSWORD } from "./member-settings.ts";
import { type Holder, parseRequest, type Request } from "./request.ts";

const USAGE = `Usage: quorate certs [NAME=HOST[:PORT][,HOST...]]... [--client USER]... [flags]
       quorate certs --renew [flags]

  Creates a folder with a certificate for each member and client. The first run
  also creates two CAs, so that no client can act as a member: ca.key signs
  members, and client-ca.key clients. Later runs add or renew certificates.
  No key is ever replaced.

    quorate certs m1=10.0.0.1 m2=10.0.0.2 m3=db3.example.com --client root
    quorate certs 'pods=*.db-headless.prod.svc.cluster.local,db.prod.svc'

  HOST is an IP address, a DNS name or *.DOMAIN; localhost is always added.
  A member serves clients at its first HOST on PORT (2379), and peers on PORT+1.

  --client USER   a certificate that logs in as this user
  --renew         renew all certificates in DIR
  --days N        how long certificates are valid (365; the CAs: 3650)
  --dir DIR       where the files are (certs)
  --help          print this and exit

  Files in DIR/NAME:
  tls.crt, tls.key   the certificate and its key
  ca.crt             verifies members: for --cacert and --peer-trusted-ca-file
  trusted-ca.crt     verifies clients: for a member's --trusted-ca-file
  quorate.yaml       for --config-file, unless the first HOST is a wildcard;
                     the members of the first run found the cluster
  root-password      for --root-password-file, with quorate.yaml
`;

type Authorities = ReturnType<typeof Authority.open>;

export const certs = ownCommand(USAGE, parseRequest, async (request, { out, err, wallTime }: Terminal) => {
  try {
    const folder = new Folder(request.dir);
    const report = prepare(folder, request, Date.parse(wallTime()));
    folder.save();
    out(`${report.join("\n")}\n`);
    return 0;
  } catch (error) {
    err(`Error: ${messageOf(error)}\n`);
    return 1;
  }
});

/** Collects the changes in `folder`, and returns the lines that describe them. */
function prepare(folder: Folder, { holders, renews, days }: Request, now: number): string[] {
  const authorities = Authority.open(folder, now);
  const subjects = renews
    ? folder.foldersWith("tls.crt").map((name) => storedIn(folder, name, authorities))
    : holders.map((holder) => addHolder(folder, holder, authorities));
  if (subjects.length === 0) throw new Error(`${folder.dir} has no certificates to renew: name their --dir`);
  const lines = subjects.map(({ file, holder, publicKey }) => {
    const certificate = authorities[holder.kind].issue(holder, publicKey, days);
    folder.replace(file, certificate.toString(), PUBLIC);
    const end = new Date(certificate.validTo).toISOString().slice(0, 10);
    const owner = holder.kind === "client" ? `the user ${holder.name}` : holder.hosts.join(", ");
    return `${folder.has(file) ? "Renewed" : "Created"} ${folder.path(file)} for ${owner}, valid until ${end}`;
  });
  return [...lines, ...addSettings(folder, holders)];
}

interface Subject {
  readonly file: string;
  readonly holder: Holder;
  readonly publicKey: KeyObject;
}

/** A renewal keeps the key. It then changes one file, and no member ever reads a pair that does not match. */
function storedIn(folder: Folder, name: string, authorities: Authorities): Subject {
  const file = `${name}/tls.crt`;
  const certificate = folder.certificate(file);
  const kind = (["member", "client"] as const).find((each) => authorities[each].hasIssued(certificate));
  if (kind === undefined) throw new Error(`${folder.path(file)} is from another CA: move its folder away`);
  const { commonName, hostnames, addresses } = new ShownCertificate(certificate, []);
  // Renaming a folder must not change the user.
  const holder = { kind, name: commonName || name, hosts: [...hostnames, ...addresses] };
  return { file, holder, publicKey: certificate.publicKey };
}

/** Adds all files of a holder but its certificate and settings. */
function addHolder(folder: Folder, holder: Holder, authorities: Authorities): Subject {
  const { name, kind } = holder;
  if (/\.(crt|key)$/i.test(name) || [FOUNDERS, PASSWORD].includes(name.toLowerCase())) {
    throw new Error(`the name "${name}" is reserved for a file: choose another`);
  }
  const [file, keyFile] = [`${name}/tls.crt`, `${name}/tls.key`];
  const former = folder.has(file) ? storedIn(folder, name, authorities).holder : holder;
  if (former.kind !== kind || former.name !== name) {
    throw new Error(`${folder.path(name)} belongs to the ${former.kind} ${former.name}: choose another name`);
  }
  const key = folder.has(keyFile) ? folder.key(keyFile) : addKey(folder, keyFile);
  const { member, client } = authorities;
  folder.add(`${name}/ca.crt`, `${member.certificate}`, PUBLIC);
  // The image's health check, and the JSON gateway of etcd, show the member's own certificate at its client port.
  if (kind === "member") folder.add(`${name}/trusted-ca.crt`, `${client.certificate}${member.certificate}`, PUBLIC);
  return { file, holder, publicKey: createPublicKey(key) };
}
