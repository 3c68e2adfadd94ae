import { expect, onTestFinished, test } from "vitest";
import { CurrentState, STATE_NAMES } from "../../../src/platform/member-state.ts";
import { MemoryPressure } from "../../../src/platform/memory/pressure.ts";
import { Observer } from "../../../src/platform/metrics/observer.ts";
import { MemberPorts } from "../../../src/server/client-port/member-ports.ts";
import { PREFACE } from "../../../src/server/client-port/rpc/http2/protocol.ts";
import { freePorts } from "../../support/ports.ts";
import { silent } from "../../support/silent-logger.ts";
import { configOf } from "../member/lone-member.ts";
import { FakeServer } from "../services/fake-server.ts";
import { env } from "./rpc/harness.ts";
import { FrameClient, settings } from "./rpc/http2/frame-client.ts";

async function createPorts() {
  const [clients, metrics] = (await freePorts(2)).map((port) => `http://127.0.0.1:${port}`);
  const config = configOf(
    `--listen-client-urls=${clients}`,
    `--advertise-client-urls=${clients}`,
    `--listen-metrics-urls=${metrics}`,
  );
  const state = new CurrentState();
  const ports = new MemberPorts(config, {
    pressure: new MemoryPressure(config.memoryBytes),
    env,
    logger: silent,
    tls: undefined,
    state,
    observer: new Observer(),
    processMetrics: async () => "",
    maxConnections: { clients: 10, metrics: 10 },
  });
  onTestFinished(() => ports.close(0));
  return { ports, state, clients, metrics };
}

test("a client that has reconnected early gets no SETTINGS while the member catches up, unlike a later one", async () => {
  const { ports, state, clients } = await createPorts();
  const port = Number(new URL(`${clients}`).port);
  await ports.open();
  const early = new FrameClient(port);
  early.send(PREFACE, settings());
  await fetch(`${clients}/livez`);
  const { server } = await FakeServer.open();
  state.enter("starting");
  const attached = await ports.attach(server, new AbortController().signal, () => true);
  await expect.poll(async () => (await fetch(`${clients}/nowhere`)).status).toBe(404);
  // The second connection arrives when the status is offered, and waits longer than one check of the early connection.
  for (const _ of [1, 2]) await new FrameClient(port).shakeHands();
  expect(early.frames).toEqual([]);
  attached.ready();
  await early.until(() => early.frames.length > 0);
});

test("both ports report the state, and readiness only while new clients are served", async () => {
  const { ports, state, clients, metrics } = await createPorts();
  const ask = async (url: string): Promise<string> => {
    const response = await fetch(url);
    return `${response.status} ${response.headers.get("quorate-state")} ${(await response.text()).trim()}`;
  };
  const probes = (port = metrics) => Promise.all([`${port}/livez`, `${port}/readyz`].map(ask));
  const states = async (url: string, value: number) => {
    const page = await ask(url);
    expect(page).toMatch(/^200 /);
    return page.match(new RegExp(`(?<=^quorate_member_state{state=")\\w+(?="} ${value}$)`, "gm"));
  };

  await ports.open();
  state.enter("waiting", "b is down");
  const text = "the member waits to join: b is down";
  for (const port of [clients, metrics]) {
    expect(await probes(port)).toEqual(["200 waiting ok", `503 waiting ${text}`]);
    expect(await ask(`${port}/health`)).toBe(`503 waiting {"health":"false","reason":"${text}"}`);
    expect(await ask(`${port}/metrics`)).toBe(`503 null ${text}`);
    expect(await ask(`${port}/metrics/condition`)).toBe('200 null {"state":{"name":"waiting","reason":"b is down"}}');
    expect(await states(`${port}/metrics/state`, 1)).toEqual(["waiting"]);
    expect(await states(`${port}/metrics/state`, 0)).toEqual(STATE_NAMES.filter((name) => name !== "waiting"));
  }

  const { server } = await FakeServer.open();
  state.enter("starting");
  const attached = await ports.attach(server, new AbortController().signal, () => true);
  expect(await probes()).toEqual(["200 starting ok", "503 starting the member is starting"]);
  state.enter("serving");
  attached.ready();
  for (const port of [clients, metrics]) {
    expect(await probes(port)).toEqual(["200 serving ok", "200 serving ok"]);
    expect(await states(`${port}/metrics/state`, 1)).toEqual(["serving"]);
  }
  state.enter("stopping");
  await ports.sendClientsOn();
  expect(await probes()).toEqual(["200 stopping ok", "503 stopping the member is stopping"]);
});
