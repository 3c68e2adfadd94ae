import type { Member, ResponseHeader } from "../../../../proto/generated/etcdserverpb.ts";
import { rpcs } from "../../../../proto/generated/services.ts";
import { hexId } from "../../../api/ids.ts";
import type { UnaryRpc } from "../../../client/channel.ts";
import type { Command } from "../command.ts";
import { type Call, onCluster } from "../connection/on-cluster.ts";
import { badArguments, CommandFailure, Exit, onlyArgument } from "../failure.ts";
import { flag } from "../flags.ts";
import { isSerializable } from "../keys/keys.ts";
import { consistencyFlag } from "../keys/range-flags.ts";
import { quotedText } from "../terminal/go-text.ts";
import { type JsonValue, messageValue } from "../terminal/json.ts";
import type { Views } from "../terminal/printer.ts";
import { withMember } from "./member-argument.ts";

const peerUrlsFlag = flag("peer-urls", "peer URLs of the member, separated by commas", "text");

export const add: Command = {
  args: "NAME",
  about: "add a member, and print the settings to start it with",
  flags: [peerUrlsFlag, flag("learner", "the member does not vote until it is promoted")],
  examples: ["m4 --peer-urls https://10.0.0.4:2380 --learner"],
  run: onCluster(async ({ args, flags, session, printer }) => {
    const [name, ...more] = args;
    if (name === undefined) throw badArguments("member name not provided");
    if (more.length > 0) {
      const url = args.find((word) => /^http/i.test(word));
      throw badArguments(`too many arguments${url === undefined ? "" : `, did you mean --peer-urls=${url}`}`);
    }
    const peerURLs = peerUrlsOf(flags.text("peer-urls"));
    const connection = await session.connection;
    const response = await connection.call(rpcs.ClusterMemberAdd, { peerURLs, isLearner: flags.bool("learner") });
    const { header, member, members } = response;
    const id = member?.ID ?? 0n;
    printer.response(rpcs.ClusterMemberAdd, response, {
      simple: () => [
        `Member ${padded(id)} added to cluster ${padded(header?.clusterId ?? 0n)}`,
        "",
        `ETCD_NAME=${quotedText(name)}`,
        `ETCD_INITIAL_CLUSTER=${quotedText(initialCluster(members, id, name))}`,
        `ETCD_INITIAL_ADVERTISE_PEER_URLS=${quotedText(flags.text("peer-urls"))}`,
        'ETCD_INITIAL_CLUSTER_STATE="existing"',
      ],
    });
  }),
};

const initialCluster = (members: readonly Member[], added: bigint, name: string): string =>
  members
    .flatMap((member) => member.peerURLs.map((url) => `${member.ID === added ? name : member.name}=${url}`))
    .join(",");

export const remove: Command = {
  args: "NAME|ID",
  about: "remove a member",
  examples: ["m4", "5c1f0e7ab2d94386"],
  run: onCluster((call) => change(call, memberIn(call), rpcs.ClusterMemberRemove, (ID) => ({ ID }), "removed from")),
};

export const update: Command = {
  args: "NAME|ID",
  about: "change the peer URLs of a member",
  flags: [peerUrlsFlag],
  examples: ["m4 --peer-urls https://10.0.0.9:2380"],
  run: onCluster((call) => {
    const member = memberIn(call);
    const peerURLs = peerUrlsOf(call.flags.text("peer-urls"));
    return change(call, member, rpcs.ClusterMemberUpdate, (ID) => ({ ID, peerURLs }), "updated in");
  }),
};

export const promote: Command = {
  args: "NAME|ID",
  about: "let a learner or a replica vote",
  examples: ["m4"],
  run: onCluster((call) => change(call, memberIn(call), rpcs.ClusterMemberPromote, (ID) => ({ ID }), "promoted in")),
};

function change<Request extends { readonly ID: bigint }, Response extends { header: ResponseHeader | undefined }>(
  { session, printer }: Call,
  member: string,
  rpc: UnaryRpc<Request, Response>,
  requestFor: (id: bigint) => Request,
  done: string,
): Promise<void> {
  const members = async () =>
    (await session.connection).call(rpcs.ClusterMemberList, { linearizable: true }, { isRepeatable: true });
  return withMember(member, members, async (id) => {
    const response = await (await session.connection).call(rpc, requestFor(id));
    const line = `Member ${padded(id)} ${done} cluster ${padded(response.header?.clusterId ?? 0n)}`;
    printer.response(rpc, response, { simple: () => [line] });
  });
}

export const list: Command = {
  about: "list the members",
  flags: [consistencyFlag],
  examples: ["-w table"],
  run: onCluster(async (call) => {
    const { flags, session, printer } = call;
    const isLocal = isSerializable(flags.text("consistency"));
    const response = await (await session.connection).call(
      rpcs.ClusterMemberList,
      { linearizable: !isLocal },
      { isRepeatable: true, needsNoLeader: isLocal },
    );
    const { header, members } = response;
    // Without replicas, the output is that of etcdctl.
    const hasReplicas = members.some(({ isReplica }) => isReplica);
    const head = ["ID", "Status", "Name", "Peer Addrs", "Client Addrs", "Is Learner"];
    const rows = members.map(({ ID, name, peerURLs, clientURLs, isLearner, isReplica }) => [
      hexId(ID),
      name === "" ? "unstarted" : "started",
      name,
      peerURLs.join(","),
      clientURLs.join(","),
      String(isLearner),
      ...(hasReplicas ? [String(isReplica)] : []),
    ]);
    printer.response(rpcs.ClusterMemberList, response, {
      simple: () => rows.map((row) => row.join(", ")),
      table: () => ({ head: hasReplicas ? [...head, "Is Replica"] : head, rows }),
      fields: () => [...printer.headerFields(header), ...members.flatMap(memberFields)],
      ...hexJson(call, response),
    });
  }),
};

function memberFields({ ID, name, peerURLs, clientURLs, isLearner, isReplica }: Member): string[] {
  return [
    `"ID" : ${ID}`,
    `"Name" : ${quotedText(name)}`,
    ...peerURLs.map((url) => `"PeerURL" : ${quotedText(url)}`),
    ...clientURLs.map((url) => `"ClientURL" : ${quotedText(url)}`),
    `"IsLearner" : ${isLearner}`,
    ...(isReplica ? ['"IsReplica" : true'] : []),
    "",
  ];
}

/** With --hex, ids in JSON are texts, and one name is spelled differently. */
function hexJson(
  { printer }: Call,
  response: { readonly header: object | undefined; readonly members: readonly Member[] },
): Pick<Views, "json"> {
  if (!printer.isHex) return {};
  const hexed = (value: { readonly [name: string]: JsonValue }): JsonValue =>
    Object.fromEntries(
      Object.entries(value).map(([name, part]) => {
        if (name === "clientURLs") return ["clientURLS", part];
        return [name, ["cluster_id", "member_id", "ID"].includes(name) ? hexId(part as bigint) : part];
      }),
    );
  return {
    json: () => ({
      header: hexed(messageValue("etcdserverpb.ResponseHeader", response.header ?? {})),
      members: response.members.map((member) => hexed(messageValue("etcdserverpb.Member", member))),
    }),
  };
}

const padded = (id: bigint): string => hexId(id).padStart(16);

const memberIn = ({ args }: Call): string => onlyArgument(args, "member ID is not provided");

function peerUrlsOf(text: string): string[] {
  if (text === "") throw badArguments("member peer urls not provided");
  const urls = text.split(",");
  for (const url of urls) checkUrl(url);
  return urls;
}

/** Go's client sends only such URLs. */
function checkUrl(url: string): void {
  const [, scheme = "", host = "", path = ""] = /^(?:([a-z]+):\/\/)?([^/]*)(.*)$/i.exec(url) ?? [];
  const wrong = (why: string): CommandFailure => new CommandFailure(Exit.failed, `${why}: ${url}`);
  if (!/^(https?|unixs?)$/i.test(scheme)) throw wrong("URL scheme must be http, https, unix, or unixs");
  if (/^unix/i.test(scheme)) return;
  if (!/^(\[[^\]]*\]|[^:]*):[^:]*$/.test(host)) throw wrong('URL address does not have the form "host:port"');
  if (path !== "") throw wrong("URL must not contain a path");
}
