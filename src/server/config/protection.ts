/**
 * Finds settings that ask for a protection which the member does not give. Such a member bootstraps no cluster. In an existing
 * cluster it runs, because a refusal could cost the majority, and reports them. A member also bootstraps no cluster beside data that
 * it was probably meant to serve, or without the members or the archive that it was probably meant to have.
 */
import { isLocal, isSecureUrl } from "../../platform/network/address.ts";
import {
  dataOfVariables,
  isLeftToScripts,
  isOfBitnami,
  isYes,
  unreadConfigFile,
  unusedClientUrls,
  withMeantPath,
} from "./bitnami-settings.ts";
import type { FlagReader } from "./flag-reader.ts";
import { ConfigError } from "./flag-values.ts";
import { flagOf } from "./flags.ts";
import { besideVolume, dataOnOtherVolumes, isInImage, thisContainer } from "./image-volumes.ts";
import { isMisspelling } from "./misspelling.ts";
import { isRunByBitnami } from "./root-password.ts";
import { EMPTY, type Ignored, labelOf, type Settings } from "./settings.ts";
import { type Environment, variableOf } from "./sources.ts";
import { TLS_FLAGS } from "./tls.ts";
import { unexpandedPaths } from "./unexpanded-paths.ts";

const LACKS = ["existing data", "a volume", "a password"] as const;
type Subject = "the data" | "the members" | "the backup";

export interface ProtectionGap {
  /** Names the setting and the remedy. It appears in the metrics, so it quotes no secret. */
  readonly reason: string;
  /** The gap exists only while authentication is off. */
  readonly isClosedByLogins?: boolean;
  /** A new cluster closes the gap by itself. */
  readonly allowsBootstrap?: boolean;
  /** What a new cluster would lack. With this field, an existing cluster has no gap. */
  readonly newClusterLacks?: (typeof LACKS)[number];
  /** What the setting is about. Undefined for security. */
  readonly subject?: Subject;
}

export interface ProtectionSource {
  readonly flags: FlagReader;
  readonly env: Environment;
  /** Includes the settings with empty values. */
  readonly given: Settings;
  readonly ignored: readonly Ignored[];
}

type Endpoint = keyof typeof TLS_FLAGS;
const ENDPOINTS = ["client", "peer"] as const;
const ALLOWS_NONE = "ALLOW_NONE_AUTHENTICATION";
const ENABLE = "add the user root with the role root, and run `quorate auth enable`";
const OPEN_IMAGE: ProtectionGap = {
  reason:
    "the image listens on all addresses, so anyone who reaches the container could read and change all data. " +
    `Set ETCD_ROOT_PASSWORD or ETCD_ROOT_PASSWORD_FILE. For an open cluster, set ${ALLOWS_NONE}=yes`,
  newClusterLacks: "a password",
};

export function protectionGaps(source: ProtectionSource, openContainer = thisContainer): readonly ProtectionGap[] {
  const { flags, env, given, ignored } = source;
  const container = isInImage(env) ? openContainer() : undefined;
  const archives = flags.isSet("archive") && !flags.bool("archive-read-only");
  const recipient = archives ? emptySetting(source, "archive-recipient") : undefined;
  const reasons = [
    ...ENDPOINTS.flatMap((endpoint) => tlsGap(source, endpoint) ?? []),
    ...(recipient ? [`${recipient} is empty, so the archive is not encrypted: set a key, or remove the setting`] : []),
    ...unusedClientUrls(flags, ignored),
    ...(container ? unreadConfigFile(container, given) : []),
  ];
  const unusedData = [
    ...(container ? dataOnOtherVolumes(container, flags.text("data-dir"), flags.text("name")) : []),
    ...dataOfVariables(env),
  ];
  const unusedVolume =
    container && unusedData.length === 0 ? besideVolume(container, flags.text("data-dir"), flags.text("name")) : [];
  const unused = [...ignored.map(withMeantPath), ...strayVariables(env)];
  return [
    ...unusedData.map((reason) => ({ reason, newClusterLacks: "existing data" as const })),
    ...unusedVolume.map((reason) => ({ reason, newClusterLacks: "a volume" as const })),
    ...[...unused, ...emptyEssentials(source)].flatMap((setting) => essentialGap(source, setting) ?? []),
    ...unexpandedGaps(source),
    ...unused.flatMap((setting) => ignoredGap(source, setting) ?? []),
    ...reasons.map((reason) => ({ reason })),
    ...[loginGap(source) ?? []].flat(),
  ];
}

/** Variables with a prefix that is meant for a member, but that no member reads. */
function strayVariables(env: Environment): Ignored[] {
  return Object.entries(env).flatMap(([label, value = ""]) => {
    const [, prefix, name] = /^(etcd|ectd|etdc|tecd|etc|quorate)_(.+)$/i.exec(label) ?? [];
    if (name === undefined || prefix === "ETCD") return [];
    return { path: [name], value, label, why: "variables begin with ETCD_" };
  });
}

/** The reasons of the gaps that a running member has. */
export function openGaps(gaps: readonly ProtectionGap[], isAuthEnabled: boolean): string[] {
  return gaps
    .filter(
      ({ isClosedByLogins, newClusterLacks }) => newClusterLacks === undefined && !(isClosedByLogins && isAuthEnabled),
    )
    .map(({ reason }) => reason);
}

/** Throws ConfigError. */
export function refuseUnprotectedBootstrap(gaps: readonly ProtectionGap[]): void {
  const refusals = gaps.filter(({ allowsBootstrap }) => !allowsBootstrap);
  const lackOf = ({ newClusterLacks, subject }: ProtectionGap): string =>
    newClusterLacks ?? `${subject ?? "protection"} that its settings ask for`;
  const clause = (lack: string): string[] => {
    const reasons = refusals.filter((gap) => lackOf(gap) === lack).map(({ reason }) => reason);
    return reasons.length === 0 ? [] : [`a new cluster would lack ${lack}: ${reasons.join("; ")}`];
  };
  const clauses = [...new Set([...LACKS, ...refusals.map(lackOf)])].flatMap(clause);
  if (clauses.length > 0) throw new ConfigError(clauses.join(". Also, "));
}

/**
 * Returns why a member with an empty data directory must get no data, not even from its cluster. Its own data may be in the directory
 * that the operator has meant.
 */
export function misplacedData(gaps: readonly ProtectionGap[]): string | undefined {
  const reasons = gaps.filter(({ subject }) => subject === "the data").map(({ reason }) => reason);
  return reasons.length > 0
    ? `this member has no data, and may be looking in the wrong place: ${reasons.join("; ")}`
    : undefined;
}

/** Returns the name of a setting that is there without a value, as a template leaves it if its input is missing. */
function emptySetting({ flags, given, env }: ProtectionSource, flag: string): string | undefined {
  if (flags.isSet(flag)) return undefined;
  const setting = given.get(flag);
  const variable = variableOf(flag);
  return setting ? labelOf(setting) : env[variable] === "" ? variable : undefined;
}

function passwordSetting({ given, env }: ProtectionSource): string | undefined {
  const file = given.get("root-password-file");
  return file?.value ? labelOf(file) : ["ETCD_ROOT_PASSWORD_FILE", "ETCD_ROOT_PASSWORD"].find((name) => env[name]);
}

function loginGap(source: ProtectionSource): ProtectionGap | undefined {
  const { env } = source;
  const unmet = (setting: string): ProtectionGap => ({
    reason: `${setting} asks for authentication, which is off: ${ENABLE}, or remove the setting`,
    isClosedByLogins: true,
    allowsBootstrap: true,
  });
  const password = passwordSetting(source);
  if (password !== undefined) return unmet(password);
  const allowsNone = env[ALLOWS_NONE];
  if (isYes(allowsNone)) return undefined;
  // The scripts have checked the password, and may hide it from the member.
  if (isRunByBitnami(env) && allowsNone !== undefined) return unmet(ALLOWS_NONE);
  const empty = env["ETCD_ROOT_PASSWORD"] === "" ? "ETCD_ROOT_PASSWORD" : emptySetting(source, "root-password-file");
  const isDemanded = Object.entries(env).some(
    ([name, value]) => isMisspelling(name, ALLOWS_NONE) && value !== undefined && !isYes(value),
  );
  // The entry point of the image sets this variable.
  if (empty === undefined && !isDemanded) return env["QUORATE_LISTENS_BY_DEFAULT"] ? OPEN_IMAGE : undefined;
  const slip = empty ? `${empty} is empty` : "ALLOW_NONE_AUTHENTICATION is not yes, but ETCD_ROOT_PASSWORD is not set";
  const remedy = `give a new cluster a password (in an existing one, ${ENABLE}), or set ALLOW_NONE_AUTHENTICATION=yes`;
  return { reason: `${slip}, so authentication is off: ${remedy}`, isClosedByLogins: true };
}

/** Values that turn a protection off, or are its default, ask for nothing. */
const asks = (value: string): boolean => !/^(|0|f|false|n|no|off|\*|TLS1\.2)$/i.test(value);

function listenUrlsOf(flags: FlagReader, endpoint: Endpoint): readonly string[] {
  const names = endpoint === "peer" ? ["listen-peer-urls"] : ["listen-client-urls", "listen-client-http-urls"];
  return names.flatMap((name) => (flags.text(name) === "" ? [] : flags.urls(name)));
}

function tlsGap({ flags, given, env }: ProtectionSource, endpoint: Endpoint): string | undefined {
  const { cert, auto, certAuth, trustedCa, crl, allowedNames, allowedHostnames } = TLS_FLAGS[endpoint];
  const firstOf = (...names: string[]): string | undefined =>
    names
      .flatMap((name) => given.get(name) ?? [])
      .filter(({ value }) => asks(value))
      .map(labelOf)[0];
  const urls = listenUrlsOf(flags, endpoint);
  const [check, filter] = [firstOf(certAuth, trustedCa), firstOf(crl, allowedNames, allowedHostnames)];
  if (!urls.some(isSecureUrl)) {
    // The files may be meant for the metrics, or for connections to other members.
    const others =
      endpoint === "peer" ? ["initial-cluster", "join", "initial-advertise-peer-urls"] : ["listen-metrics-urls"];
    const hasOtherUse = others.some((name) => /(https|unixs):/i.test(flags.text(name)));
    const setting = hasOtherUse ? firstOf(certAuth) : (check ?? filter ?? firstOf(cert, auto));
    return setting && `${setting} needs TLS: use https in --listen-${endpoint}-urls, or remove the setting`;
  }
  if (check === undefined) {
    return filter && `${filter} keeps nobody out, because no certificate is required: set --${trustedCa}`;
  }
  // A plain port for the member's own machine is common beside a guarded one.
  const open = urls.find((url) => !isSecureUrl(url) && !isLocal(url));
  if (open) return `${check} asks for certificates, but ${open} needs none: use https or a loopback address there`;
  const isNarrowed = firstOf(trustedCa, allowedNames, allowedHostnames) || env["SSL_CERT_FILE"] || env["SSL_CERT_DIR"];
  return isNarrowed ? undefined : `${check} accepts the certificates of every public CA: set --${trustedCa}`;
}

interface Protection {
  readonly flag: string;
  /** What users call it besides `flag`. */
  readonly otherNames?: readonly string[];
  readonly endpoint?: Endpoint;
  readonly isGiven: boolean;
}

function protectionsOf(source: ProtectionSource): Protection[] {
  const { flags } = source;
  const has = (flag: string): boolean => asks(flags.text(flag));
  const hasTls = (endpoint: Endpoint): boolean => listenUrlsOf(flags, endpoint).some(isSecureUrl);
  const ofEndpoint = (endpoint: Endpoint): Protection[] => {
    const { cert, auto, certAuth, trustedCa, crl, allowedNames, allowedHostnames } = TLS_FLAGS[endpoint];
    return [
      { flag: cert, otherNames: ["cert-file"], isGiven: hasTls(endpoint) },
      { flag: auto, otherNames: ["auto-tls"], isGiven: hasTls(endpoint) },
      {
        flag: certAuth,
        otherNames: ["client-cert-auth", "cert-auth", "client-auth", `${endpoint}-cert-auth`],
        isGiven: has(certAuth) || has(trustedCa),
      },
      {
        flag: trustedCa,
        otherNames: ["trusted-ca-file", "trusted-ca", "ca-file", `${endpoint}-ca-file`, `${endpoint}-trusted-ca-file`],
        isGiven: has(trustedCa),
      },
      { flag: crl, otherNames: ["crl-file", "client-crl-file"], isGiven: has(crl) },
      { flag: allowedNames, otherNames: ["allowed-cn", "cert-allowed-cn"], isGiven: has(allowedNames) },
      {
        flag: allowedHostnames,
        otherNames: ["allowed-hostname", "cert-allowed-hostname"],
        isGiven: has(allowedHostnames),
      },
    ].map((protection) => ({ ...protection, endpoint }));
  };
  return [
    ...ENDPOINTS.flatMap(ofEndpoint),
    ...["tls-min-version", "cipher-suites"].map((flag) => ({ flag, isGiven: has(flag) || !ENDPOINTS.some(hasTls) })),
    ...["audit-log", "host-whitelist"].map((flag) => ({ flag, isGiven: has(flag) })),
    {
      flag: "archive-recipient",
      isGiven: has("archive-recipient") || !flags.isSet("archive") || has("archive-read-only"),
    },
    { flag: "archive-read-only", isGiven: has("archive-read-only") || !flags.isSet("archive") },
    { flag: "root-password-file", otherNames: ["root-password"], isGiven: passwordSetting(source) !== undefined },
  ];
}

/** A key may be written like a variable, or like a value of a Helm chart. */
const keysOf = ({ path }: Ignored): string[] => path.flatMap((key) => key.replace(/^etcd[-_]/i, "").split("."));

const notInEffect = ({ label, why }: Ignored, flag: string): string =>
  `${label} is ignored, because ${why}, so --${flag} is not in effect: correct or remove the setting`;

/** An ignored setting does no harm if another one gives the same protection. */
function ignoredGap(source: ProtectionSource, setting: Ignored): ProtectionGap | undefined {
  if (!asks(setting.value)) return undefined;
  const path = keysOf(setting);
  const name = path.at(-1) ?? "";
  const similar = protectionsOf(source).filter(({ flag, otherNames = [] }) =>
    [flag, ...otherNames].some((known) => isMisspelling(name, known)),
  );
  const isFlag = path.length === 1 && similar.some(({ flag }) => isMisspelling(name, flag));
  // A map with another name, such as one that only holds an anchor, may be meant for either endpoint.
  const named = /peer/i.test(path.join()) ? "peer" : isFlag || /client/i.test(path[0] ?? "") ? "client" : undefined;
  const fitting = similar.filter(({ endpoint }) => endpoint === named);
  const meant = fitting.length > 0 ? fitting : similar;
  const flag = meant[0]?.flag;
  if (flag === undefined || meant.some(({ isGiven }) => isGiven)) return undefined;
  return { reason: notInEffect(setting, flag), isClosedByLogins: flag === "root-password-file" };
}

/** A flag that says where the data, the other members or the archive are. */
interface Essential {
  readonly flag: string;
  readonly subject: Subject;
  /** What users call it besides `flag`. */
  readonly otherNames?: readonly string[];
  /** The flags that serve the same purpose. */
  readonly alternatives?: readonly string[];
  /** An empty value is taken for a mistake. */
  readonly needsValue?: boolean;
}

/** What the user gets by removing an empty setting. */
const DEFAULTS: Readonly<Record<Subject, string>> = {
  "the data": "the member uses its default directory",
  "the members": "a new member bootstraps a cluster of one",
  "the backup": "the member writes no archive",
};
/** A member may have run in another directory for long, and a correction alone would take its data away. */
const MOVE = ". If the member has data, move that to the place which the setting names";

const FINDS_MEMBERS = ["initial-cluster", "join", "discovery-srv", "discovery-endpoints"];
const ESSENTIALS: readonly Essential[] = [
  { flag: "data-dir", subject: "the data", otherNames: ["data-directory", "data-path"], needsValue: true },
  { flag: "wal-dir", subject: "the data" },
  ...FINDS_MEMBERS.map(
    (flag): Essential => ({
      flag,
      subject: "the members",
      otherNames: flag === "join" ? ["join-urls"] : [],
      alternatives: FINDS_MEMBERS,
      needsValue: true,
    }),
  ),
  { flag: "initial-cluster-state", subject: "the members", alternatives: ["join"] },
  { flag: "initial-cluster-token", subject: "the members", alternatives: ["join", "discovery-endpoints"] },
  { flag: "standby", subject: "the members" },
  { flag: "archive", subject: "the backup", otherNames: ["archive-url"], needsValue: true },
  { flag: "archive-restore", subject: "the backup" },
  { flag: "archive-retention", subject: "the backup" },
];

/** Returns the empty flags and variables. The reader of the file reports its empty keys. */
function emptyEssentials(source: ProtectionSource): Ignored[] {
  return ESSENTIALS.flatMap(({ flag }) => {
    const label = emptySetting(source, flag);
    return label === undefined ? [] : { path: [flag], value: "", label, why: EMPTY };
  });
}

function essentialGap(source: ProtectionSource, setting: Ignored): ProtectionGap | undefined {
  const resembles = (known: string): boolean => keysOf(setting).some((key) => isMisspelling(key, known, 1));
  const meant = ESSENTIALS.find(({ flag, otherNames = [] }) => [flag, ...otherNames].some(resembles));
  if (meant === undefined || isHarmless(source, setting, meant)) return undefined;
  const { flag, subject } = meant;
  const without = setting.value === "" ? `. Without it, ${DEFAULTS[subject]}` : "";
  return { reason: `${notInEffect(setting, flag)}${without}${subject === "the data" ? MOVE : ""}`, subject };
}

function unexpandedGaps({ flags, given }: ProtectionSource): ProtectionGap[] {
  // The image has made a relative path absolute in `flags`.
  const dataDir = given.get("data-dir")?.value || flags.text("data-dir") || `${flags.text("name")}.etcd`;
  const reasons = unexpandedPaths({ dataDir, walDir: flags.text("wal-dir") });
  return reasons.map((reason) => ({ reason: `${reason}${MOVE}`, subject: "the data" }));
}

function isHarmless(source: ProtectionSource, setting: Ignored, meant: Essential): boolean {
  const { flags, given, env } = source;
  const { flag, alternatives = [], needsValue } = meant;
  if (isLeftToScripts(env, setting, flag)) return true;
  const isSet = [flag, ...alternatives].some((name) => given.get(name)?.value);
  if (setting.value === "")
    return isSet || !needsValue || isAsInSample(source, setting) || isForLocalMember(flags, setting, meant);
  if (setting.value === flags.text(flag) || (flagOf(flag).kind === "bool" && !asks(setting.value))) return true;
  // Images and units set variables as defaults. But a flag, or a variable of Bitnami's image, was meant to win.
  return isSet && !setting.label.startsWith("--") && !isOfBitnami(setting);
}

/** etcd's sample file leaves these keys empty together. A template that lacks an input leaves a single key empty. */
const EMPTY_IN_SAMPLE = [
  ["initial-cluster", "discovery-srv"],
  ["data-dir", "wal-dir", "discovery-srv"],
];

function isAsInSample({ ignored }: ProtectionSource, setting: Ignored): boolean {
  const isEmpty = (key: string): boolean => ignored.some(({ path, why }) => why === EMPTY && path.join() === key);
  return EMPTY_IN_SAMPLE.some((keys) => keys.includes(setting.path.join()) && keys.every(isEmpty));
}

/** No other machine can reach a member with the default peer URL, so it is meant to be alone. */
function isForLocalMember(flags: FlagReader, setting: Ignored, { subject }: Essential): boolean {
  const peerUrls = "initial-advertise-peer-urls";
  if (flags.text(peerUrls) !== flagOf(peerUrls).fallback) return false;
  return subject === "the members" || (subject === "the data" && !/^(--|ETCD_)/.test(setting.label));
}
