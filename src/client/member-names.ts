import type { Member } from "../../proto/generated/etcdserverpb.ts";
import { RequestError } from "./request-error.ts";

/** Lists the members for an error message. The ids have all 16 digits, so commands never read them as names. */
export function membersText(members: readonly Member[], idPrefix = ""): string {
  const lines = members.map(
    ({ ID, name, peerURLs }) =>
      `  ${idPrefix}${ID.toString(16).padStart(16, "0")}  ${name || "(no name until it has started: use the id)"}  ${peerURLs.join()}`,
  );
  return ["The members are:", ...lines].join("\n");
}

/** Returns the id of the only member with this name. Throws RequestError. Members that have not started never match. */
export function idOfName(members: readonly Member[], name: string, idPrefix = ""): bigint {
  const [found, ...more] = members.filter((member) => name !== "" && member.name === name);
  if (found !== undefined && more.length === 0) return found.ID;
  const [quoted, list] = [JSON.stringify(name), membersText(members, idPrefix)];
  if (found === undefined) throw new RequestError("NotFound", `no member is named ${quoted}\n${list}`);
  throw new RequestError("InvalidArgument", `${more.length + 1} members are named ${quoted}: use an id\n${list}`);
}
