/** Derives the configuration file of a further member from the file of an earlier member, the model. */
import { readFileSync, statSync } from "node:fs";
import { dirname } from "node:path";
import { isDeepStrictEqual } from "node:util";
import { type Document, isMap, isPair, parseDocument, visit } from "yaml";
import type { Folder } from "./folder.ts";

export type Identity = Readonly<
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
const STREAMS = /^((default|stdout|stderr|systemd\/journal|\/dev\/\w+),?)*$/;
/** Each member gets its own version of these files. */
const ISSUED = ["tls.crt", "tls.key", "ca.crt", "trusted-ca.crt"];

const hostOf = (url: unknown): string | undefined => /\/\/([^,]*):\d+/.exec(String(url))?.[1];

/** Writes `file` with the settings of the first model. Returns what the user should know. */
export function inheritSettings(folder: Folder, models: readonly string[], file: string, own: Identity): string[] {
  const [first, ...others] = models.map((model) => adapt(folder, model, own));
  if (first === undefined) return [];
  const { model, document, files, notes } = first;
  const modeOf = (name: string): number => statSync(folder.path(name)).mode & 0o777;
  for (const name of files) {
    const [from, to] = [`${dirname(model)}/${name}`, `${own.name}/${name}`];
    if (folder.has(from)) folder.add(to, readFileSync(folder.path(from)), modeOf(from));
    else if (!folder.has(to)) notes.push(`${folder.path(from)} is missing: give ${own.name} its own ${name}`);
  }
  folder.add(file, document.toString({ lineWidth: 0 }), modeOf(model));
  const differences = others.flatMap((other) => {
    const [a, b] = [document.toJS(), other.document.toJS()];
    const keys = Object.keys({ ...a, ...b }).filter((key) => !isDeepStrictEqual(a[key], b[key]));
    return keys.length === 0 ? [] : `${folder.path(other.model)} differs in ${keys.join(", ")}: check which is right`;
  });
  return [`${own.name} has the settings of ${folder.path(model)}`, ...differences, ...notes];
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
  const [oldHost, host] = [hostOf(before["initial-advertise-peer-urls"]), hostOf(peerUrl)];
  const oldName = dirname(model).replace(/[^\p{L}\d_@:-]/gu, (sign) => `\\u{${sign.codePointAt(0)?.toString(16)}}`);
  const asWord = new RegExp(`(?<![\\p{L}\\d])${oldName}(?![\\p{L}\\d])`, "gu");
  const asFolder = new RegExp(`(?<=^|[/\\\\=])${oldName}([/\\\\])([^/\\\\,]+)(?=,|$)`, "gu");
  const files = new Set<string>();
  const notes: string[] = [];
  // Only founders need the password, so the user may have deleted it.
  const password = `${dirname(model)}/root-password`;
  if (!folder.has(password) && String(before["root-password-file"]).endsWith(password))
    document.delete("root-password-file");
  visit(document, {
    Scalar(role, node, path) {
      const { value } = node;
      if (role === "key" || typeof value !== "string") return;
      const key = String(path.findLast(isPair)?.key);
      if (OWN_PATHS.includes(key)) node.value = value.replace(asWord, own.name);
      else if (OWN_URLS.includes(key))
        node.value = value.replaceAll(`//${oldHost}:`, `//${hostOf(own["listen-peer-urls"])}:`);
      else if (key.endsWith("-file") || key === "auth-token") {
        node.value = value.replace(asFolder, (_, separator: string, name: string) => {
          if (!ISSUED.includes(name)) files.add(name);
          return `${own.name}${separator}${name}`;
        });
      }
    },
  });
  const after: Record<string, unknown> = document.toJS();
  for (const key of oldHost === host ? [...OWN_PATHS, ...OWN_URLS] : []) {
    if (STREAMS.test(String(before[key] ?? ""))) continue;
    if (OWN_PATHS.includes(key) && !isDeepStrictEqual(before[key], after[key])) continue;
    document.delete(key);
    notes.push(`${key} was left out, because ${dirname(model)} uses it on the same host: give ${own.name} its own`);
  }
  for (const key of ONE_TIME) document.delete(key);
  for (const [key, value] of Object.entries(own)) document.set(key, value);
  if (!before["join"]) {
    document.set("initial-cluster-state", "existing");
    notes.push(
      `The cluster does not use "join". First run \`quorate member add ${own.name} --peer-urls=${peerUrl}\`, and set initial-cluster to the list that it prints`,
    );
  }
  if (before["cluster-size"])
    notes.push(`cluster-size is ${before["cluster-size"]}: to grow beyond that, raise it on all members`);
  return { model, document, files, notes };
}
