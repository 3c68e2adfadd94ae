import * as v from "valibot";
import { ONLY_ROOT } from "../cli/usage/reader.ts";
import { ORDERS, type Order, summaryOf } from "../cli/usage/summary.ts";
import { Surveyor, usageIn } from "../doctor/survey.ts";
import type { OpenCluster } from "./open-cluster.ts";
import { isOwnAddress } from "./own-addresses.ts";
import { Refusal, route } from "./route.ts";

const LINES = 15;
/** This page is needed when members are busy. */
const ANSWER_MS = 4_000;

class UsageSurveyor extends Surveyor {
  constructor({ session, closed }: OpenCluster) {
    super(session, { timeoutMs: ANSWER_MS, readsUsage: true });
    closed.addEventListener("abort", () => this.close());
  }
}

export const clientRoutes = {
  usage: route({ order: v.picklist(Object.keys(ORDERS) as Order[]) }, async (cluster, { order }, signal) => {
    const members = usageIn(await cluster.kept(UsageSurveyor).survey(signal));
    if (members.length === 0) throw new Refusal("No member answers. Check the Health page.");
    const isCounted = members.some(({ usage }) => typeof usage !== "string");
    if (!isCounted && members.some(({ usage }) => usage === ONLY_ROOT)) {
      throw new Refusal(
        "Only a user with the role root may see the clients. Start the console again with --user root.",
      );
    }
    return { ...summaryOf(members, order, LINES, isOwnAddress), isCounted };
  }),
};
