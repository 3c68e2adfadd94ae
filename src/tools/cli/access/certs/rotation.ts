/**
 * Replaces both CAs in three steps. The first CA in ca.crt signs. The files of client-ca change in the same way:
 *
 * 1. trust: creates old-ca.crt, new-ca.key and new-ca.crt, and appends the new CA to all bundles.
 * 2. sign: moves the new CA to the front of ca.crt, and renews all certificates.
 * 3. retire: removes the old CA from all bundles, renames the keys, and deletes new-ca.crt and old-ca.crt.
 *
 * A rotation is under way while new-ca.crt exists. Each step reads its progress from the files, so it can be repeated after an
 * interruption.
 */
import type { X509Certificate } from "node:crypto";
import { dirname } from "node:path";
import { type Authorities, type Authority, retiredKeyFile } from "./authority.ts";
import { type Folder, PUBLIC } from "./folder.ts";
import type { RotationStep } from "./request.ts";
import { issueAll, type Subject, storedSubjects } from "./subjects.ts";

const PEM = /-----BEGIN CERTIFICATE-----([^-]*)-----END CERTIFICATE-----\r?\n?/g;
const COPY =
  "Copy the *.crt files of each folder to its member or client. Members need no restart, but most clients do.";
const UNFINISHED = [
  "No CA was created, because a rotation is already under way. This step continues that rotation.",
  "To replace its keys too, finish it with --rotate-ca sign and retire, and then rotate again.",
];

/** Other CAs and comments stay in the bundle. */
const without = (bundle: string, { raw }: X509Certificate): string =>
  bundle.replace(PEM, (whole, body: string) => (Buffer.from(body, "base64").equals(raw) ? "" : whole));
const contains = (bundle: string, certificate: X509Certificate): boolean => without(bundle, certificate) !== bundle;

/** Collects the changes in `folder`, and returns the lines that describe them. */
export function rotate(step: RotationStep, folder: Folder, authorities: Authorities, days: number): string[] {
  const subjects = storedSubjects(folder, authorities);
  if (step === "trust") return trust(folder, authorities);
  if (Object.values(authorities).every(({ rotation }) => rotation === undefined)) {
    throw new Error(`no rotation is under way in ${folder.dir}: it has finished, or must begin with --rotate-ca trust`);
  }
  for (const [file, trusted] of bundlesOf(folder, authorities)) {
    const isReady = ({ rotation }: Authority): boolean =>
      rotation ? contains(folder.text(file), rotation.next) : hasSwitched(authorities);
    if (!trusted.every(isReady))
      throw new Error(`${folder.path(file)} lacks the new CA: first run --rotate-ca trust, and copy the files`);
  }
  return step === "sign" ? sign(folder, authorities, subjects, days) : retire(folder, authorities, subjects);
}

/** A new certificate is of no use to a holder that has missed a rotation. Bundles with only foreign CAs are the user's choice. */
export function refuseStaleBundles(folder: Folder, authorities: Authorities, subjects: readonly Subject[]): void {
  for (const subject of subjects) {
    for (const [file, trusted] of bundlesIn(folder, dirname(subject.file), authorities)) {
      const bundle = folder.text(file);
      const listed = Array.from(bundle.matchAll(PEM), ([, body = ""]) => Buffer.from(body, "base64"));
      const missed = trusted.find(
        ({ certificate, title }) => !contains(bundle, certificate) && listed.some((der) => der.includes(title)),
      );
      if (missed === undefined) continue;
      const remedy =
        missed.isSwitched && folder.has(subject.file)
          ? "run --rotate-ca trust"
          : `replace the old CA in it with the content of ${folder.path(`${missed.stem}.crt`)}`;
      throw new Error(`${folder.path(file)} lacks the new CA: first ${remedy}, and copy the files`);
    }
  }
}

/** If true, a CA without a rotation has already finished its last step. */
const hasSwitched = ({ member, client }: Authorities): boolean => member.isSwitched || client.isSwitched;

function successorsOf(authorities: Authorities): Authorities {
  const of = (each: Authority) => (each.rotation === undefined && hasSwitched(authorities) ? each : each.successor());
  return { member: of(authorities.member), client: of(authorities.client) };
}

/** Returns each file of trusted CAs, with the CAs that belong into it. */
function bundlesOf(folder: Folder, authorities: Authorities): [string, Authority[]][] {
  const all = folder.foldersWith("tls.crt").flatMap((name) => bundlesIn(folder, name, authorities));
  return [...all, ["ca.crt", [authorities.member]], ["client-ca.crt", [authorities.client]]];
}

function bundlesIn(folder: Folder, name: string, { member, client }: Authorities): [string, Authority[]][] {
  const all: [string, Authority[]][] = [
    [`${name}/ca.crt`, [member]],
    [`${name}/trusted-ca.crt`, [client, member]],
  ];
  return all.filter(([file]) => folder.has(file));
}

function editBundles(folder: Folder, authorities: Authorities, edit: (bundle: string, ca: Authority) => string): void {
  for (const [file, trusted] of bundlesOf(folder, authorities)) {
    const before = folder.text(file);
    const after = trusted.reduce(edit, before);
    if (after !== before) folder.replace(file, after, PUBLIC);
  }
}

function trust(folder: Folder, authorities: Authorities): string[] {
  for (const { rotation, stem, certificate } of Object.values(authorities)) {
    if (rotation === undefined && !hasSwitched(authorities))
      folder.replace(`old-${stem}.crt`, `${certificate}`, PUBLIC);
  }
  editBundles(folder, successorsOf(authorities), (bundle, { certificate }) =>
    contains(bundle, certificate) ? bundle : `${bundle.trimEnd()}\n${certificate}`,
  );
  const isRepeated = hasSwitched(authorities) || Object.values(authorities).every(({ rotation }) => rotation);
  return [
    ...(isRepeated ? UNFINISHED : []),
    `Step 1 of 3: the files of ${folder.foldersWith("tls.crt").join(", ")} trust the old and the new CAs.`,
    `If a member or client is missing in this list, put its folder back into ${folder.dir}, and repeat this step.`,
    COPY,
    "When all of them have the files, continue with --rotate-ca sign.",
  ];
}

function sign(folder: Folder, authorities: Authorities, subjects: readonly Subject[], days: number): string[] {
  for (const { rotation, stem, isSwitched } of Object.values(authorities)) {
    const file = `${stem}.crt`;
    if (rotation && !isSwitched)
      folder.replace(file, `${rotation.next}${without(folder.text(file), rotation.next)}`, PUBLIC);
  }
  return [
    ...issueAll(folder, subjects, successorsOf(authorities), days),
    "",
    "Step 2 of 3: the new CAs have signed these certificates. After the next step, members refuse all earlier certificates.",
    COPY,
    "When all of them have the files, continue with --rotate-ca retire.",
  ];
}

function retire(folder: Folder, authorities: Authorities, subjects: readonly Subject[]): string[] {
  const isOld = ({ file, holder }: Subject): boolean => {
    const { rotation } = authorities[holder.kind];
    return rotation !== undefined && !folder.certificate(file).verify(rotation.next.publicKey);
  };
  const waiting = Object.values(authorities).find(({ rotation, isSwitched }) => rotation && !isSwitched);
  const late = subjects.find(isOld)?.file ?? (waiting && `${waiting.stem}.crt`);
  if (late !== undefined)
    throw new Error(`${folder.path(late)} still depends on the old CA: first run --rotate-ca sign, and copy the files`);
  editBundles(folder, authorities, (bundle, { rotation }) => (rotation ? without(bundle, rotation.old) : bundle));
  return [
    ...Object.values(authorities).flatMap((authority) => finish(folder, authority)),
    "Step 3 of 3: the files no longer trust the old CAs.",
    COPY,
  ];
}

function finish(folder: Folder, authority: Authority): string[] {
  const { stem, rotation } = authority;
  if (rotation === undefined) return [];
  // The old CA must stay unless the new CA can sign.
  authority.signingKey();
  const [key, kept] = [`${stem}.key`, retiredKeyFile(stem, rotation.old.publicKey)];
  const hasOldKey = folder.has(`new-${key}`) && folder.has(key);
  if (hasOldKey && folder.has(kept)) throw new Error(`${folder.path(kept)} already exists: move it away`);
  if (hasOldKey) folder.rename(key, kept);
  if (folder.has(`new-${key}`)) folder.rename(`new-${key}`, key);
  folder.remove(`new-${stem}.crt`);
  folder.remove(`old-${stem}.crt`);
  return hasOldKey ? [`Kept the old ${key} as ${folder.path(kept)}`] : [];
}
