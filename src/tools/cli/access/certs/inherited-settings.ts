/** Derives the configuration file of a further member from the file of an earlier member, the model. */
import { readFileSync, statSync } from "node:fs";
import { basename, dirname } from "node:path";
import { isDeepStrictEqual } from "node:util";
import { type Document, isMap, isPair, parseDocument, visit } from "yaml";
import type { Folder } from "./folder.ts";
import { counterpartOf } from "./inherited-urls.ts";
import { ROLE_SETTINGS, type Role } from "./roles.ts";
import { isForService, SERVICE_AUDIT_LOG, SERVICE_DATA } from "./service.ts";

export type Identity = Role &
  Readonly<
    Record<
      "name" | "listen-client-urls" | "advertise-client-urls" | "listen-peer-urls" | "initial-advertise-peer-urls",
      string
    >
  >;

/** These settings apply to the data that the model already has. */
const ONE_TIME = ["force-new-cluster", "adopt-etcd"];
/** Two members on one machine cannot share these paths and addresses. */
const OWN_PATHS = ["data-dir", "wal-dir", "audit-log", "log-outputs"];
const OWN_URLS = ["listen-metrics-urls", "listen-client-http-urls"];
/** The unit provides these paths to the one member of its machine. They stay, even if they contain the model's name. */
const SERVICE_PATHS = [SERVICE_DATA, SERVICE_AUDIT_LOG];
const STREAMS = /^((default|stdout|stderr|systemd\/journal|\/dev\/\w+),?)*$/;
/** Each member gets its own version of these files. */
const ISSUED = ["tls.crt", "tls.key", "ca.crt", "trusted-ca.crt"];
/** The files of these settings identify one member, so they are never copied. */
const OWN_FILE = /^(peer-)?(client-)?(cert|key)-file$/;

const hostOf = (url: unknown): string | undefined => /\/\/([^,]*):\d+/.exec(String(url))?.[1];

const urlsIn = (value: unknown): string[] => String(value ?? "").match(/[^,\s]+/g) ?? [];

/** The port on which `--systemd` serves the probes of a member with these client URLs. */
const probePortOf = (clientUrls: unknown): number => Number(/\d+$/.exec(urlsIn(clientUrls)[0] ?? "")?.[0]) + 2;

/** Writes `file` with the settings of the first model. Returns what the user should know. */
export function inheritSettings(folder: Folder, models: readonly string[], file: string, own: Identity): string[] {
  const [first, ...others] = models.map((model) => adapt(folder, model, own));
  if (first === undefined) return [];
  const { model, document, files, notes } = first;
  const modeOf = (name: string): number => statSync(folder.path(name)).mode & 0o777;
  for (const name of files) {
    const [from, to] = [`${dirname(model)}/${name}`, `${own.name}/${name}`];
    if (folder.has(to)) continue;
    if (folder.has(from)) {
      folder.add(to, readFileSync(folder.path(from)), modeOf(from));
      if (name !== "root-password") notes.push(`Copied ${folder.path(from)} to ${folder.path(to)}`);
    } else notes.push(`${folder.path(from)} is missing: copy the ${name} of another member to ${folder.path(to)}`);
  }
  const differences = others.flatMap((other) => {
    const [a, b] = [document.toJS(), other.document.toJS()];
    const keys = Object.keys({ ...a, ...b }).filter((key) => !isDeepStrictEqual(a[key], b[key]));
    return keys.length === 0 ? [] : `${folder.path(other.model)} differs in ${keys.join(", ")}: check which is right`;
  });
  notes.push(...leaveOutTaken(document, [first, ...others], own));
  folder.add(file, document.toString({ lineWidth: 0 }), modeOf(model));
  return [`${own.name} has the settings of ${folder.path(model)}`, ...differences, ...notes];
}

/** Returns the paths or ports that a setting occupies on its machine. */
function placesOf(settings: Record<string, unknown>, key: string): string[] {
  const values = String(settings[key] ?? "")
    .split(",")
    .filter((value) => !STREAMS.test(value));
  return OWN_URLS.includes(key) ? values.map((url) => url.replace(/.*:/, "")) : values;
}

/** Deletes the settings that collide with a member on the same host. Returns a note for each. */
function leaveOutTaken(document: Document, members: readonly ReturnType<typeof adapt>[], own: Identity): string[] {
  const host = hostOf(own["initial-advertise-peer-urls"]);
  const neighbours = members.filter(
    ({ before }) => before["name"] !== own.name && hostOf(before["initial-advertise-peer-urls"]) === host,
  );
  return [...OWN_PATHS, ...OWN_URLS].flatMap((key) => {
    const wanted = placesOf(document.toJS(), key);
    const user = neighbours.find(({ before }) => placesOf(before, key).some((place) => wanted.includes(place)));
    if (user === undefined) return [];
    document.delete(key);
    return `${key} was left out, because ${dirname(user.model)} uses it on the same host: give ${own.name} its own`;
  });
}

/** Returns a pattern for the model's names in paths. The user may have renamed the folder or the member. */
function namePatternOf(folder: Folder, model: string, document: Document): string {
  const keyFolder = dirname(String(document.getIn(["peer-transport-security", "key-file"])));
  const formerFolder = basename(dirname(keyFolder)) === basename(folder.dir) ? basename(keyFolder) : "";
  const names = [dirname(model), String(document.get("name") ?? ""), formerFolder]
    .filter((name) => name !== "" && name !== ".")
    .sort((a, b) => b.length - a.length)
    .map((name) => name.replace(/[^\p{L}\d_@:-]/gu, (sign) => `\\u{${sign.codePointAt(0)?.toString(16)}}`));
  return `(?:${names.join("|")})`;
}

function read(folder: Folder, model: string): Document {
  const document = parseDocument(folder.text(model), { intAsBigInt: true, uniqueKeys: false });
  if (document.errors.length === 0 && isMap(document.contents)) return document;
  const why = document.errors[0]?.message.split(":\n")[0] ?? "it has no settings";
  throw new Error(`${folder.path(model)} cannot be read (${why}): correct that file`);
}

function adapt(folder: Folder, model: string, own: Identity) {
  const document = read(folder, model);
  const before: Record<string, unknown> = document.toJS();
  const peerUrl = own["initial-advertise-peer-urls"];
  const [oldPeerUrl = ""] = urlsIn(before["initial-advertise-peer-urls"]);
  const oldName = namePatternOf(folder, model, document);
  const asWord = new RegExp(`(?<![\\p{L}\\d])${oldName}(?![\\p{L}\\d])`, "gu");
  const asFolder = new RegExp(`(?<=^|[/\\\\=])${oldName}([/\\\\])([^/\\\\,]+)(?=,|$)`, "gu");
  const files = new Set<string>();
  const notes: string[] = [];
  // Only the initial members need the password, so the user may have deleted it.
  const password = `${dirname(model)}/root-password`;
  if (!folder.has(password) && new RegExp(`${oldName}/root-password$`, "u").test(String(before["root-password-file"])))
    document.delete("root-password-file");
  visit(document, {
    Scalar(role, node, path) {
      const { value } = node;
      if (role === "key" || typeof value !== "string" || SERVICE_PATHS.includes(value)) return;
      const key = String(path.findLast(isPair)?.key);
      if (OWN_PATHS.includes(key)) node.value = value.replace(asWord, own.name);
      else if (OWN_FILE.test(key) && value !== "") {
        const isInFolder = value.search(asFolder) >= 0;
        node.value = isInFolder ? value.replace(asFolder, `${own.name}$1$2`) : value.replace(asWord, own.name);
        if (!isInFolder || !ISSUED.includes(basename(value)))
          notes.push(
            `${key} ${value} belongs to ${dirname(model)}, and was not copied: give ${own.name} its own ${node.value}`,
          );
      } else if (key.endsWith("-file") || key === "auth-token") {
        node.value = value.replace(asFolder, (_, separator: string, name: string) => {
          if (!ISSUED.includes(name)) files.add(name);
          return `${own.name}${separator}${name}`;
        });
      }
    },
  });
  for (const key of OWN_URLS.filter((each) => urlsIn(before[each]).length > 0)) {
    const urls = urlsIn(before[key]).flatMap((url) => {
      const counterpart = counterpartOf(url, oldPeerUrl, peerUrl);
      if (counterpart === undefined)
        notes.push(
          `${url} belongs to ${dirname(model)}, and was left out: add a private IP address of ${own.name} to its ${key}`,
        );
      if (counterpart === undefined || !isForService(folder, model)) return counterpart ?? [];
      const [modelPort, ownPort] = [before, own].map((settings) => probePortOf(settings["listen-client-urls"]));
      return counterpart.replace(new RegExp(`:${modelPort}$`), `:${ownPort}`);
    });
    if (urls.length === 0) document.delete(key);
    else document.set(key, [...new Set(urls)].join());
  }
  for (const key of [...ONE_TIME, ...ROLE_SETTINGS]) document.delete(key);
  for (const [key, value] of Object.entries(own)) document.set(key, value);
  if (!before["join"]) {
    if (own.replica) throw new Error(`a replica needs "join" on all members, but ${folder.path(model)} lacks it`);
    document.set("initial-cluster-state", "existing");
    notes.push(
      `The cluster does not use "join". First run \`quorate member add ${own.name} --peer-urls=${peerUrl}\`, and set initial-cluster to the list that it prints`,
    );
  }
  if (before["cluster-size"] && !own.replica)
    notes.push(`cluster-size is ${before["cluster-size"]}: to grow beyond that, raise it on all members`);
  return { model, before, document, files, notes };
}
