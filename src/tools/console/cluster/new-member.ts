import { isIP } from "node:net";
import * as v from "valibot";
import { parseUrl } from "../../../platform/network/is-url.ts";
import { unexpandedPaths } from "../../../server/config/unexpanded-paths.ts";
import { bytesOf, shellWord } from "../../cli/terminal/text.ts";
import type { Setup } from "../../doctor/setup.ts";
import type { ClusterState, MemberState } from "./state.ts";

const text = v.pipe(v.string(), v.maxLength(1_000));
export const newMember = v.strictObject({
  name: text,
  peerUrl: text,
  clientUrl: text,
  /** Empty for the default of the program. */
  dataDir: text,
  program: v.picklist(["quorate", "etcd"]),
});
export type NewMember = v.InferOutput<typeof newMember>;

export interface StartCommand {
  readonly command: string;
  readonly notes: readonly string[];
}

const DEFAULT_QUOTA = 2 * 1024 ** 3;
/** Control characters would act in the terminal, or hide a part of the command. */
const INVISIBLE = /[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]/u;
const URL_PARTS = /^(https?):\/\/(\[[0-9a-f:.]+\]|[\w.-]+):([1-9]\d{0,4})$/i;

/** Whether the name can be written in --initial-cluster. */
const isListable = (name: string): boolean => name !== "" && !/[,=]|^\s|\s$/.test(name) && !INVISIBLE.test(name);

/** Returns what is wrong with the settings of a new member. `others`: the members that it will be together with. */
export function mistakeOf(member: NewMember, others: readonly MemberState[]): string | undefined {
  const { name, peerUrl, clientUrl, dataDir } = member;
  if (name === "") return "Give the new member a name.";
  if (!isListable(name)) return "A name cannot have a comma, an equals sign, control characters, or space at its ends.";
  if (unexpandedPaths({ dataDir, walDir: "" }).length > 0)
    return "Write the data directory in full: a member does not expand ~ or variables.";
  if (INVISIBLE.test(dataDir)) return "The data directory cannot have control characters.";
  for (const [kind, url, port] of [
    ["peer", peerUrl, 2380],
    ["client", clientUrl, 2379],
  ] as const) {
    const [, scheme = "", host, given] = URL_PARTS.exec(url) ?? [];
    if (!scheme.startsWith("http") || Number(given) > 65_535 || !parseUrl(url)) {
      return `The ${kind} URL needs a scheme, a host and a port, and no path, as in http://10.0.0.4:${port}.`;
    }
    if (host === "0.0.0.0" || host === "[::]") return `The ${kind} URL must name the machine, which ${host} does not.`;
  }
  if (placeOf(peerUrl) === placeOf(clientUrl)) return "The peer URL and the client URL need different ports.";
  if (others.some((other) => other.name === name)) return `A member is already called ${name}. Choose another name.`;
  const taken = [peerUrl, clientUrl].find((url) => others.some((other) => uses(other, url)));
  return taken && `Another member already uses ${taken}. Choose another address.`;
}

const placeOf = (url: string): string => url.replace(/^\w+:\/\//, "").toLowerCase();

export const uses = ({ peerUrls, clientUrls }: MemberState, url: string): boolean =>
  [...peerUrls, ...clientUrls].some((own) => placeOf(own) === placeOf(url));

/** The member that was added with this peer URL, and has not started yet. */
export const announced = ({ members }: ClusterState, { peerUrl }: NewMember): MemberState | undefined =>
  members.find(({ name, peerUrls }) => name === "" && peerUrls.join() === peerUrl);

/** Returns the --join of the new member, if it gets that flag. Members abbreviate a very long list, which is then of no use. */
export const joinOf = (program: NewMember["program"], setup: Setup | undefined): string | undefined =>
  program === "quorate" && setup?.join && !setup.join.includes(" ") ? setup.join : undefined;

/** `members` includes the new one. */
export function startCommandOf(
  { name, peerUrl, clientUrl, dataDir, program }: NewMember,
  members: readonly (Pick<MemberState, "id" | "name" | "peerUrls" | "role"> & {
    readonly quota?: number | undefined;
    readonly configuredQuota?: number | undefined;
  })[],
  setup?: Setup,
): StartCommand {
  const join = joinOf(program, setup);
  const isQuorate = program === "quorate";
  const needsToken = join !== undefined && ![...join.split(","), peerUrl].every((url) => url.startsWith("https"));
  const counted = members.filter(({ role }) => role !== "replica");
  // A member beyond the declared size would remove itself.
  const size = join !== undefined && counted.length <= (setup?.size ?? 0) ? setup?.size : undefined;
  // A joining member recognizes the others by their URLs. Their names only have to differ.
  const names = members.map((member) => (member.peerUrls.includes(peerUrl) ? name : member.name));
  const initialCluster = members.flatMap(({ id, peerUrls }, at) => {
    const own = names[at] as string;
    const isUsable = peerUrls.includes(peerUrl) || (isListable(own) && names.indexOf(own) === names.lastIndexOf(own));
    return peerUrls.map((url) => `${isUsable ? own : id}=${url}`);
  });
  const quota = Math.max(0, ...members.map((member) => member.configuredQuota ?? member.quota ?? 0));
  const words = [
    program,
    `--name=${name}`,
    ...(dataDir === "" ? [] : [`--data-dir=${dataDir}`]),
    ...(join === undefined
      ? ["--initial-cluster-state=existing", `--initial-cluster=${initialCluster.join(",")}`]
      : [`--join=${join}`]),
    ...(needsToken ? ["--join-token-file=join-token"] : []),
    ...(size === undefined ? [] : [`--cluster-size=${size}`]),
    ...(isQuorate && join === undefined && setup?.heals ? ["--heal"] : []),
    `--initial-advertise-peer-urls=${peerUrl}`,
    `--listen-peer-urls=${listenUrlOf(peerUrl)}`,
    `--advertise-client-urls=${clientUrl}`,
    `--listen-client-urls=${listenUrlOf(clientUrl)}`,
    ...(quota === 0 || quota === DEFAULT_QUOTA ? [] : [`--quota-backend-bytes=${quota}`]),
  ];
  const notes = [
    `The data directory ${dataDir || `${name}.etcd`} must be empty or missing.`,
    join !== undefined &&
      setup?.size !== undefined &&
      size === undefined &&
      `The command has no --cluster-size, because a member beyond the declared ${setup.size} would remove itself. After this change, set cluster-size to the number of members on all of them, including ${name}.`,
    needsToken && "First copy the join token of the other members into the file join-token.",
    join !== undefined && !needsToken && "If the other members have a --join-token-file, add it to the command.",
    isQuorate &&
      join === undefined &&
      setup?.join !== false &&
      "The console cannot tell whether all members have the same --join. This command works in either case. If they do, replace its two --initial-cluster flags by their --join and token after the promotion.",
    isQuorate &&
      peerUrl.startsWith("https") &&
      `If your certificates are from quorate certs, run \`quorate certs ${shellWord(bytesOf(`${name}=${placeOf(clientUrl)}`))}\`, and use the configuration file that it writes instead of this command. Check the peer URL in that file. \`quorate certs --renew\` renews the certificates.`,
    peerUrl.startsWith("https") &&
      "TLS between members also needs --peer-cert-file, --peer-key-file and --peer-trusted-ca-file.",
    clientUrl.startsWith("https") &&
      "TLS for clients also needs --cert-file and --key-file, and --trusted-ca-file to check clients.",
    [peerUrl, clientUrl].some((url) => listenUrlOf(url) !== url) &&
      "A member cannot listen on a host name, so this one listens on all addresses of its machine.",
    `Add the other settings that your members have, such as ${isQuorate ? "the archive, " : ""}timeouts and automatic compaction.`,
  ];
  return {
    command: words.map((word) => shellWord(bytesOf(word))).join(" \\\n  "),
    notes: notes.filter((note) => note !== false),
  };
}

function listenUrlOf(url: string): string {
  const [, scheme, host = "", port] = URL_PARTS.exec(url) ?? [];
  return host === "localhost" || isIP(host.replace(/[[\]]/g, "")) !== 0 ? url : `${scheme}://0.0.0.0:${port}`;
}
