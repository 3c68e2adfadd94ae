import type { Member } from "../../../../proto/generated/etcdserverpb.ts";
import type { UsageResponse } from "../../../../proto/generated/quoratepb.ts";
import { rpcs } from "../../../../proto/generated/services.ts";
import { hexId } from "../../../api/ids.ts";
import { isSamePlace, isSecureUrl } from "../../../platform/network/address.ts";
import type { Session } from "../connection/session.ts";
import { isRequestError, requestMessage } from "../failure.ts";
import type { MemberUsage } from "./summary.ts";

export const ONLY_ROOT = "only a user with the role root may see the clients: use --user";
export const NOT_COUNTED = "it runs etcd, which does not count clients";

export function whyNoUsage(error: unknown): string {
  if (!isRequestError(error)) return requestMessage(error);
  if (error.code === "Unimplemented") return NOT_COUNTED;
  return error.reason === "permissionDenied" || error.reason === "userEmpty" ? ONLY_ROOT : requestMessage(error);
}

/** Returns a function that asks the endpoints, or all members. It needs no majority, and keeps its connections. */
export async function usageReader(session: Session, isWholeCluster: boolean): Promise<() => Promise<MemberUsage[]>> {
  const connection = await session.connection;
  const kind = { isRepeatable: true, needsNoLeader: true };
  const { header, members } = await connection.call(rpcs.ClusterMemberList, {}, kind);
  const reached = await Promise.all((await session.addresses).map((address) => session.reach(address)));
  const given = reached.map(({ url }) => url);
  const needsTls = await session.logsInOverTls();
  const urlsOf = ({ clientURLs }: Member): string[] =>
    clientURLs.map((url) => given.find((own) => isSamePlace(own, url)) ?? url);
  const urls = [...new Set([...given, ...(isWholeCluster ? members.flatMap(urlsOf) : [])])];
  const opened = new Map<string, Awaited<ReturnType<Session["openMember"]>>>();

  const ask = async (url: string): Promise<UsageResponse | string> => {
    if (needsTls && !isSecureUrl(url)) return `${url} has no TLS: add it to --endpoints to send your password there`;
    try {
      const member = opened.get(url) ?? (await session.openMember(url));
      opened.set(url, member);
      const usage = await member.connection.callAt(member.endpoint, rpcs.UsageReport, {});
      return usage.header?.clusterId === header?.clusterId ? usage : `another cluster answers at ${url}`;
    } catch (error) {
      return whyNoUsage(error);
    }
  };

  return async () => {
    const answers = await Promise.all(urls.map(ask));
    // A report belongs to the member whose id it has: several URLs can lead to the same one.
    const listed = members.flatMap((each): MemberUsage[] => {
      const member = each.name || hexId(each.ID);
      const usage = answers.find((answer) => typeof answer !== "string" && answer.header?.memberId === each.ID);
      if (usage !== undefined) return [{ member, usage }];
      if (!isWholeCluster) return [];
      const [answer = "it has not started"] = urlsOf(each).map((url) => answers[urls.indexOf(url)]);
      return [{ member, usage: typeof answer === "string" ? answer : "another member answers at its client URL" }];
    });
    if (isWholeCluster) return listed;
    const failed = answers.flatMap((usage, at) =>
      typeof usage === "string" ? { member: urls[at] as string, usage } : [],
    );
    return [...listed, ...failed];
  };
}
