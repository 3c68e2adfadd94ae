/** Writes the configuration files of members, and the password of root. */
import { randomBytes } from "node:crypto";
import { readFileSync } from "node:fs";
import { isIPv6 } from "node:net";
import { stringify } from "yaml";
import { formatUrl } from "../../platform/network/address.ts";
import { type Folder, PUBLIC, SECRET } from "./folder.ts";
import type { Holder, Place } from "./request.ts";

export const SETTINGS = "quorate.yaml";
export const PASSWORD = "root-password";
/** The peer URLs of the first members. Later members get the same --join, or they would found a cluster of their own. */
export const FOUNDERS = "founders";

const urlOf = (host: string, port: number): string => formatUrl({ kind: "tcp", isSecure: true, host, port });

/** Returns what the user should know. An existing file stays, because the user may have edited it. */
export function addSettings(folder: Folder, holders: readonly Holder[]): string[] {
  const members = holders.flatMap(({ name, place }) => (place === undefined ? [] : [{ name, ...place }]));
  if (members.length === 0) return [];
  checkPorts(members);
  const hasFounders = folder.has(FOUNDERS);
  if (!hasFounders && folder.foldersWith(SETTINGS).length > 0) {
    throw new Error(`${folder.path(FOUNDERS)} is missing: write the value of "join" in a member's ${SETTINGS} into it`);
  }
  const password = shared(folder, PASSWORD, randomBytes(16).toString("hex"), SECRET);
  const founders = shared(folder, FOUNDERS, members.map(({ host, port }) => urlOf(host, port + 1)).join(), PUBLIC);
  const starts = members.map(({ name, ...place }) => {
    const file = `${name}/${SETTINGS}`;
    folder.add(`${name}/${PASSWORD}`, `${password}\n`, SECRET);
    folder.add(file, settingsOf(folder, name, place, founders), PUBLIC);
    const note = folder.has(file) ? "  # not changed: check its addresses" : "";
    return `  quorate --config-file ${folder.path(file)}${note}`;
  });
  return [
    "",
    "Copy each member's folder to the same path on its machine, and start it:",
    ...starts,
    hasFounders ? `The founders are still ${founders}` : `The password of root is in ${folder.path(PASSWORD)}`,
  ];
}

/** Returns the value that the first run has stored. */
function shared(folder: Folder, file: string, first: string, mode: number): string {
  folder.add(file, `${first}\n`, mode);
  return folder.has(file) ? readFileSync(folder.path(file), "utf8").trim() : first;
}

function checkPorts(members: readonly (Place & { readonly name: string })[]): void {
  for (const [i, { name, host, port }] of members.entries()) {
    const other = members.slice(0, i).find((each) => each.host === host && Math.abs(each.port - port) < 2);
    if (other === undefined) continue;
    throw new Error(
      `${other.name} and ${name} would share a port of ${host}: a member uses PORT and PORT+1, so give ${name} ` +
        "another HOST:PORT",
    );
  }
}

function settingsOf(folder: Folder, name: string, { host, port }: Place, founders: string): string {
  const path = (file: string): string => folder.path(`${name}/${file}`);
  const tls = (authorities: string) => ({
    "cert-file": path("tls.crt"),
    "key-file": path("tls.key"),
    "trusted-ca-file": path(authorities),
    "client-cert-auth": true,
  });
  const settings = {
    name,
    "data-dir": `${name}.etcd`,
    "listen-client-urls": urlOf(listenHostOf(host), port),
    "advertise-client-urls": urlOf(host, port),
    "listen-peer-urls": urlOf(listenHostOf(host), port + 1),
    "initial-advertise-peer-urls": urlOf(host, port + 1),
    join: founders,
    "root-password-file": path(PASSWORD),
    "client-transport-security": tls("trusted-ca.crt"),
    "peer-transport-security": tls("ca.crt"),
  };
  return `# Relative paths begin at the member's working directory.\n${stringify(settings, { lineWidth: 0 })}`;
}

/** A member cannot listen on a name, or on the public address of a machine behind NAT. */
function listenHostOf(host: string): string {
  if (/^(localhost|127\.[\d.]+|::1)$/.test(host)) return host;
  return isIPv6(host) ? "::" : "0.0.0.0";
}
