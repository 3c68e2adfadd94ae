import * as v from "valibot";
import { prefixRange } from "../../cli/key-space/readable.ts";
import type { OpenCluster } from "../open-cluster.ts";
import { bytes, Refusal, route } from "../route.ts";
import { Directory } from "./directory.ts";
import { ACTIONS } from "./verdict.ts";

const directoryOf = async ({ connection, session }: OpenCluster, signal: AbortSignal): Promise<Directory> =>
  new Directory(connection, await session.userName(), signal);

export const permissionRoutes = {
  overview: route({}, async (cluster, _, signal) => (await directoryOf(cluster, signal)).overview()),

  may: route(
    { user: v.string(), action: v.picklist(ACTIONS), key: bytes, isPrefix: v.boolean() },
    async (cluster, { user, action, key, isPrefix }, signal) => {
      if (user === "") throw new Refusal("Name a user.");
      if (key === "" && !isPrefix) throw new Refusal("Name a key. For all keys, ask for the empty prefix.");
      const range = isPrefix ? prefixRange(key) : { key, rangeEnd: "" };
      return await (await directoryOf(cluster, signal)).may(user, action, range);
    },
  ),
};
