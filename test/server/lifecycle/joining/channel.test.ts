import { createHmac } from "node:crypto";
import { expect, test } from "vitest";
import { createNodeEnv } from "../../../../src/platform/node-env.ts";
import { Channel } from "../../../../src/server/lifecycle/joining/channel.ts";
import type { Presence } from "../../../../src/server/lifecycle/joining/messages.ts";
import type { PeerResponse } from "../../../../src/server/peer/transport.ts";

const TOKEN = "the-token-of-this-cluster";
const URL = "http://m1:2380";
const from: Presence = { processId: "p", name: "m1", urls: [URL], founders: [URL], phase: "empty" };

function channel(joinToken: string, carry: (body: Buffer) => Promise<PeerResponse>, own: unknown = from): Channel {
  return new Channel(
    { env: createNodeEnv(), joinToken, askPeer: (_url, _path, _ms, body) => carry(body as Buffer) },
    () => own as Presence,
  );
}

async function deliver(request: Buffer): Promise<PeerResponse> {
  const { status, body } = await channel(TOKEN, deliver).answer(request, async () => ({ from }));
  return { status, headers: {}, body: Buffer.from(body) };
}

test("the token is not sent, and a recorded reply does not answer a later request", async () => {
  let recorded: PeerResponse | undefined;
  const asker = channel(TOKEN, async (request) => {
    recorded ??= await deliver(request);
    expect(`${request}${recorded.body}`).not.toContain(TOKEN);
    return recorded;
  });
  expect(await asker.ask(URL)).toEqual({ from });
  expect(await asker.ask(URL)).toHaveProperty("text", expect.stringContaining("does not answer like a member"));
});

test("another token, a changed request and an echo are refused", async () => {
  const changed = (request: Buffer) => deliver(Buffer.from(`${request}`.replace("m1", "m2")));
  for (const asker of [channel("", deliver), channel(TOKEN, changed), channel(TOKEN, () => deliver(Buffer.alloc(0)))]) {
    expect(await asker.ask(URL)).toHaveProperty("text", "has another --join-token-file");
  }
  const echo = channel(TOKEN, async (body) => ({ status: 200, headers: {}, body }));
  expect(await echo.ask(URL)).toHaveProperty("text", expect.stringContaining("does not answer like a member"));
});

test("a request that is too large is not mistaken for one with another token", async () => {
  const asker = channel(TOKEN, deliver, { ...from, name: "m".repeat(70_000) });
  expect(await asker.ask(URL)).toHaveProperty("text", "accepts no request above 65536 bytes");
});

test.for([null, 7, { ...from, urls: ["no URL"] }, { ...from, view: {} }, { ...from, application: { memberId: "x" } }])(
  "a signed request from %j is invalid",
  async (own) =>
    expect(await channel(TOKEN, deliver, own).ask(URL)).toHaveProperty("text", expect.stringContaining("status 400")),
);

test("member records travel as `seats` and `seatId`, which 0.8.0 sends and expects", async () => {
  const records = [
    { id: "a", name: ',"records":,"seats":{"recordId":{"seatId":', urls: [URL], role: "voter" as const },
  ];
  const rest = { clusterId: "c", memberId: "a", surplus: [], lastTerm: 2, lastIndex: 9 };
  const reply = { recordId: "a", from: { ...from, view: { ...rest, records } } };
  const onWire = {
    seatId: "a",
    from: { ...from, view: { ...rest, seats: records.map(({ role, ...seat }) => ({ ...seat, isLearner: false })) } },
  };
  const jsonOf = (body: unknown) => JSON.parse(`${body}`.slice(64));
  const asReleased = async (request: Buffer): Promise<PeerResponse> => {
    expect(jsonOf(request).from).toEqual(onWire.from);
    expect(jsonOf((await channel(TOKEN, deliver).answer(request, async () => reply)).body)).toEqual(onWire);
    const json = JSON.stringify(onWire);
    const mac = createHmac("sha256", TOKEN).update(`${request.subarray(0, 64)}\n${json}`);
    return { status: 200, headers: {}, body: Buffer.from(mac.digest("hex") + json) };
  };
  expect(await channel(TOKEN, asReleased, reply.from).ask(URL)).toEqual(reply);
});

test.for([
  ["the member has withdrawn\n", "withdrawn"],
  ["the member is starting\n", "unusable"],
  ["the route was withdrawn", "unusable"],
] as const)("the status 503 with the text %j counts as %s", async ([text, kind]) => {
  const asker = channel(TOKEN, async () => ({ status: 503, headers: {}, body: Buffer.from(text) }));
  expect(await asker.ask(URL)).toMatchObject({ kind });
});
