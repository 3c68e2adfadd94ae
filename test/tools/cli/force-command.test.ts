/** `quorate force-new-cluster` with a survivor whose answers the test chooses. */
import { expect, test } from "vitest";
import { Channel } from "../../../src/server/lifecycle/joining/channel.ts";
import type { Presence, View } from "../../../src/server/lifecycle/joining/messages.ts";
import { recover } from "../../../src/tools/cli/repair/force/force-command.ts";
import { FakeEnv } from "../../support/fake-env.ts";

const urls = ["http://m1:2380"];
const records = ["1", "2", "3"].map((id) => ({
  id,
  name: `m${id}`,
  urls: id === "1" ? urls : [],
  role: "voter" as const,
}));
const VIEW: View = {
  clusterId: "c",
  historyId: "a",
  memberId: "1",
  records,
  surplus: [],
  lastTerm: 2,
  lastIndex: 9,
  appliedIndex: 9,
};

interface Survivor {
  /** Its revision until it is forced, and afterwards. */
  readonly before?: number;
  readonly after?: number;
  /** It refuses the order, or only the copy that is sent again after a lost reply. */
  readonly refuses?: "order" | "repetition";
}

/** Returns the last line of the command. */
async function force({ before, after, refuses }: Survivor, openingMs = 0): Promise<string> {
  const env = new FakeEnv();
  let opensUntil = openingMs;
  let view: View = { ...VIEW, revision: before };
  const presence = (): Presence => {
    const process = { processId: "p", name: "m1", urls, founders: urls, hasReplicaFlag: false };
    return { ...process, phase: "starting", view: env.now() < opensUntil ? undefined : view };
  };
  const askPeer = async (_url: string, _path: string, _timeoutMs: number, sent: Buffer = Buffer.alloc(0)) => {
    const { status, body } = await channel.answer(sent, async (request) => {
      if (request.force && refuses !== "order") {
        view = { ...VIEW, historyId: "b", leaderId: "1", revision: after };
        opensUntil = env.now() + 2_000;
      }
      if (request.force && refuses) return { from: presence(), refusal: "it has restarted" };
      return { from: presence() };
    });
    return { status, headers: {}, body: body as Buffer };
  };
  const channel: Channel = new Channel({ env, askPeer, joinToken: "token" }, () => undefined);
  let last = "";
  const say = (line: string): void => {
    last = line;
  };
  const ended = recover({ env, channel, urls, isLossConfirmed: true, say }).then(() => last, String);
  for (let second = 0; second < 30; second++) await env.advance(1_000);
  return await ended;
}

test("waits for a survivor that is reading its data, but not forever", async () => {
  expect(await force({ before: 5, after: 2e9 }, 10_000)).toContain("The revision is now 2000000000");
  expect(await force({ before: 5, after: 2e9 }, Number.POSITIVE_INFINITY)).toContain("http://m1:2380 is starting");
});

test("fails if the survivor leads without a raised revision", async () => {
  expect(await force({ before: 5, after: 6 })).toContain("has not raised the revision");
  expect(await force({ before: 5 })).toContain("has not raised the revision");
});

test("a refusal counts only if the survivor keeps its timeline", async () => {
  expect(await force({ before: 5, after: 2e9, refuses: "repetition" })).toContain("The revision is now 2000000000");
  expect(await force({ before: 5, refuses: "order" })).toContain("m1 refuses: it has restarted; nothing was changed");
});
