import { expect, onTestFinished, test } from "vitest";
import { MemberPorts } from "../../src/client-port/member-ports.ts";
import { MemoryPressure } from "../../src/platform/memory/pressure.ts";
import { Observer } from "../../src/platform/metrics/observer.ts";
import { configOf } from "../member/lone-member.ts";
import { FakeServer } from "../services/fake-server.ts";
import { freePorts } from "../support/ports.ts";
import { silent } from "../support/silent-logger.ts";
import { env } from "./rpc/harness.ts";

test("the metrics port reports readiness only while the client port serves new clients", async () => {
  const [clients, metrics] = (await freePorts(2)).map((port) => `http://127.0.0.1:${port}`);
  const config = configOf(
    `--listen-client-urls=${clients}`,
    `--advertise-client-urls=${clients}`,
    `--listen-metrics-urls=${metrics}`,
  );
  const ports = new MemberPorts(config, {
    pressure: new MemoryPressure(config.memoryBytes),
    env,
    logger: silent,
    tls: undefined,
    observer: new Observer(),
    processMetrics: () => expect.unreachable(),
    maxConnections: { clients: 10, metrics: 10 },
  });
  const { server } = await FakeServer.open();
  const life = await ports.attach(server, new AbortController().signal, () => true);
  onTestFinished(() => life.close(0));
  const ask = async (path: string): Promise<string> => {
    const response = await fetch(`${metrics}${path}`);
    return `${response.status} ${(await response.text()).trim()}`;
  };
  const probes = () => Promise.all(["/livez", "/readyz"].map(ask));
  expect(await probes()).toEqual(["200 ok", "503 the member is starting"]);
  life.ready();
  expect(await probes()).toEqual(["200 ok", "200 ok"]);
  await ports.sendClientsOn();
  expect(await probes()).toEqual(["200 ok", "503 the member is stopping"]);
});
