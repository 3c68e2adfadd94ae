/** Writes the configuration files of members, and the password of root. */
import { randomBytes } from "node:crypto";
import { isIPv6 } from "node:net";
import { stringify } from "yaml";
import { formatUrl } from "../../../../platform/network/address.ts";
import { type Folder, PUBLIC, SECRET } from "./folder.ts";
import { type Identity, inheritSettings } from "./inherited-settings.ts";
import type { Place, Request } from "./request.ts";
import { type Role, refuseOtherRole } from "./roles.ts";
import { INSTALLATION, isForService, SERVICE_AUDIT_LOG, SERVICE_DATA, SERVICE_FILES } from "./service.ts";

export const SETTINGS = "quorate.yaml";
export const PASSWORD = "root-password";
/** The peer URLs of the first voters. Later members get the same --join, or they would found a cluster of their own. */
export const INITIAL_MEMBERS = "founders";

type Member = Place & { readonly name: string; readonly role: Role };

interface ClusterFacts {
  readonly initialMembers: string;
  readonly standby: string;
  readonly hasPassword: boolean;
  readonly systemd: boolean;
  /** The files of this run create the cluster. */
  readonly isNew: boolean;
}

const urlOf = (host: string, port: number): string => formatUrl({ kind: "tcp", isSecure: true, host, port });
const peerUrlsOf = (places: readonly Place[]): string => places.map(({ host, port }) => urlOf(host, port + 1)).join();

/** Returns what the user should know. An existing file stays, because the user may have edited it. */
export function addSettings(folder: Folder, { holders, roles, systemd: wantsSystemd }: Request): string[] {
  const members = holders.flatMap(({ name, place }) =>
    place === undefined ? [] : [{ name, role: roles.get(name) ?? {}, ...place }],
  );
  if (members.length === 0) return [];
  checkPorts(members);
  const hasInitialMembers = folder.has(INITIAL_MEMBERS);
  if (!hasInitialMembers && folder.foldersWith(SETTINGS).length > 0) {
    throw new Error(
      `${folder.path(INITIAL_MEMBERS)} is missing: write the value of "join" in a member's ${SETTINGS} into it`,
    );
  }
  const isEarlier = (name: string): boolean => holders.every((holder) => holder.name !== name);
  const [earlier] = folder.foldersWith("trusted-ca.crt").filter(isEarlier);
  if (!hasInitialMembers && earlier !== undefined) {
    return [
      "",
      `No ${SETTINGS} was written, because the cluster of ${earlier} has its settings elsewhere. Use those settings,`,
      `or write their value of "join" into ${folder.path(INITIAL_MEMBERS)}, and run this command again.`,
    ];
  }
  const stored = (file: string) => (folder.has(file) ? folder.text(file).trim() : undefined);
  // An existing cluster would not know a new password.
  const password = stored(PASSWORD) ?? (hasInitialMembers ? undefined : randomBytes(16).toString("hex"));
  const voters = members.filter(({ role }) => !role.replica);
  if (!hasInitialMembers && voters.length === 0) {
    throw new Error("replicas cannot create a cluster: name a voter too, or use the --dir of an existing cluster");
  }
  const initialMembers = stored(INITIAL_MEMBERS) ?? peerUrlsOf(voters);
  const standby = hasInitialMembers ? "" : peerUrlsOf(members.filter(({ role }) => role.replica));
  if (password !== undefined) folder.add(PASSWORD, `${password}\n`, SECRET);
  folder.add(INITIAL_MEMBERS, `${initialMembers}\n`, PUBLIC);
  const models = folder.foldersWith(SETTINGS).map((name) => `${name}/${SETTINGS}`);
  const [model] = models;
  // The members of a folder that is itself in /etc/quorate use their files in place.
  const systemd =
    wantsSystemd || (model !== undefined && !folder.dir.startsWith(SERVICE_FILES) && isForService(folder, model));
  if (wantsSystemd) checkService(folder, members, model);
  const notes: string[] = [];
  const starts = members.map(({ name, role, ...place }) => {
    const file = `${name}/${SETTINGS}`;
    const start = systemd ? `  ${folder.path(name)}` : `  quorate --config-file ${folder.path(file)}`;
    const usesPassword = folder.has(file) ? folder.text(file).includes(PASSWORD) : models.length === 0;
    if (usesPassword && password !== undefined) folder.add(`${name}/${PASSWORD}`, `${password}\n`, SECRET);
    if (folder.has(file)) {
      refuseOtherRole(folder, file, role);
      return `${start}  # not changed: check its addresses`;
    }
    if (models.length > 0)
      notes.push(...inheritSettings(folder, models, file, { ...identityOf(name, place), ...role }));
    else {
      const cluster = {
        initialMembers,
        standby,
        hasPassword: password !== undefined,
        systemd,
        isNew: !hasInitialMembers,
      };
      folder.add(file, settingsOf(folder, { name, role, ...place }, cluster), PUBLIC);
      if (hasInitialMembers)
        notes.push(
          `${folder.dir} has no other ${SETTINGS}: copy the cluster's further settings into ${folder.path(file)}`,
        );
    }
    return start;
  });
  if (!hasInitialMembers) {
    notes.push(
      "These files create a new cluster. To add a member to an existing cluster, use the --dir of its certificates.",
      `The password of root is in ${folder.path(PASSWORD)}`,
    );
    if (standby !== "") notes.push("The cluster begins when all members have started, also the replicas.");
  } else if (models.length === 0) notes.push(`The initial members are still ${initialMembers}`);
  const steps = systemd
    ? ["The folders of the members are:", ...starts, ...INSTALLATION]
    : ["Copy each member's folder to the same path on its machine, and start it:", ...starts];
  return ["", ...steps, ...new Set(notes)];
}

/** `model` is the file from which further members get their settings. */
function checkService(folder: Folder, members: readonly Member[], model: string | undefined): void {
  if (model !== undefined && !isForService(folder, model)) {
    throw new Error(
      `${folder.path(model)} does not have the paths of --systemd, and new members get its settings. Leave out --systemd. ` +
        `If no member has started yet, you can instead delete each ${SETTINGS}, and name all members again`,
    );
  }
  for (const { name, host, port } of members) {
    if (port + 2 > 65_535) throw new Error(`${name} needs PORT+2 for probes: give it a lower port`);
    if (members.some((other) => other.name !== name && other.host === host))
      throw new Error(`several members are on ${host}, but the systemd unit runs one member on each machine`);
  }
}

function checkPorts(members: readonly Member[]): void {
  for (const [i, { name, host, port }] of members.entries()) {
    const other = members.slice(0, i).find((each) => each.host === host && Math.abs(each.port - port) < 2);
    if (other === undefined) continue;
    throw new Error(
      `${other.name} and ${name} would share a port of ${host}: a member uses PORT and PORT+1, so give ${name} ` +
        "another HOST:PORT",
    );
  }
}

function identityOf(name: string, { host, port }: Place): Identity {
  return {
    name,
    "listen-client-urls": urlOf(listenHostOf(host), port),
    "advertise-client-urls": urlOf(host, port),
    "listen-peer-urls": urlOf(listenHostOf(host), port + 1),
    "initial-advertise-peer-urls": urlOf(host, port + 1),
  };
}

function settingsOf(
  folder: Folder,
  { name, role, ...place }: Member,
  { initialMembers, standby, hasPassword, systemd, isNew }: ClusterFacts,
): string {
  const path = (file: string): string =>
    systemd ? `${SERVICE_FILES}/${name}/${file}` : folder.path(`${name}/${file}`);
  const tls = (authorities: string) => ({
    "cert-file": path("tls.crt"),
    "key-file": path("tls.key"),
    "trusted-ca-file": path(authorities),
    "client-cert-auth": true,
  });
  const settings = {
    ...identityOf(name, place),
    ...(systemd && { "listen-metrics-urls": `http://127.0.0.1:${place.port + 2}` }),
    "data-dir": systemd ? SERVICE_DATA : `${name}.etcd`,
    "audit-log": systemd ? SERVICE_AUDIT_LOG : `${name}.audit.log`,
    join: initialMembers,
    ...(standby !== "" && { standby }),
    ...role,
    "auto-compaction-retention": "8h",
    // One further member with this setting would compact the history of an existing cluster.
    ...(isNew && { "auto-compaction-before-quota": true }),
    ...(hasPassword && { "root-password-file": path(PASSWORD) }),
    "client-transport-security": tls("trusted-ca.crt"),
    "peer-transport-security": tls("ca.crt"),
  };
  const paths = systemd
    ? `The systemd unit reads this file as /etc/${SETTINGS}.`
    : "Relative paths begin at the member's working directory. For the systemd unit, use `quorate certs --systemd`.";
  const backup = "For a continuous backup, give all members the same line, such as `archive: s3://BUCKET/PREFIX`.";
  return `# ${paths}\n# ${backup}\n${stringify(settings, { lineWidth: 0 })}`;
}

/** A member cannot listen on a name, or on the public address of a machine behind NAT. */
function listenHostOf(host: string): string {
  if (/^(localhost|127\.[\d.]+|::1)$/.test(host)) return host;
  return isIPv6(host) ? "::" : "0.0.0.0";
}
