/** The certificates of members and clients. */
import { createPublicKey, type KeyObject } from "node:crypto";
import { ShownCertificate } from "../../../../platform/tls/shown-certificate.ts";
import { type Authorities, keyIn } from "./authority.ts";
import { type Folder, PUBLIC } from "./folder.ts";
import { INITIAL_MEMBERS, PASSWORD } from "./member-settings.ts";
import type { Holder } from "./request.ts";

export interface Subject {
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
export function addHolder(folder: Folder, holder: Holder, authorities: Authorities): Subject {
  const { name, kind } = holder;
  if (/\.(crt|key)$/i.test(name) || [INITIAL_MEMBERS, PASSWORD].includes(name.toLowerCase())) {
    throw new Error(`the name "${name}" is reserved for a file: choose another`);
  }
  const [file, keyFile] = [`${name}/tls.crt`, `${name}/tls.key`];
  const former = folder.has(file) ? storedIn(folder, name, authorities).holder : holder;
  if (former.kind !== kind || former.name !== name) {
    throw new Error(`${folder.path(name)} belongs to the ${former.kind} ${former.name}: choose another name`);
  }
  const key = keyIn(folder, keyFile);
  const { member, client } = authorities;
  folder.add(`${name}/ca.crt`, member.trusted.join(""), PUBLIC);
  // The image's health check, and the JSON gateway of etcd, show the member's own certificate at its client port.
  if (kind === "member") folder.add(`${name}/trusted-ca.crt`, [...client.trusted, ...member.trusted].join(""), PUBLIC);
  return { file, holder, publicKey: createPublicKey(key) };
}

export function storedSubjects(folder: Folder, authorities: Authorities): Subject[] {
  const names = folder.foldersWith("tls.crt");
  if (names.length === 0) throw new Error(`${folder.dir} has no certificates to renew: name their --dir`);
  return names.map((name) => storedIn(folder, name, authorities));
}

/** Returns a line for each certificate. */
export function issueAll(
  folder: Folder,
  subjects: readonly Subject[],
  authorities: Authorities,
  days: number,
): string[] {
  return subjects.map(({ file, holder, publicKey }) => {
    const certificate = authorities[holder.kind].issue(holder, publicKey, days);
    folder.replace(file, certificate.toString(), PUBLIC);
    const end = new Date(certificate.validTo).toISOString().slice(0, 10);
    const owner = holder.kind === "client" ? `the user ${holder.name}` : holder.hosts.join(", ");
    return `${folder.has(file) ? "Renewed" : "Created"} ${folder.path(file)} for ${owner}, valid until ${end}`;
  });
}
