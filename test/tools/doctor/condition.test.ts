/** The doctor decides by the kinds that a member tells, and reads texts only where a member tells none. */
import { once } from "node:events";
import { createServer } from "node:http";
import { expect, onTestFinished, test } from "vitest";
import { StatusResponse } from "../../../proto/generated/etcdserverpb.ts";
import { rpcs } from "../../../proto/generated/services.ts";
import { CONDITION_PATH, type Condition } from "../../../src/api/condition.ts";
import { errors as apiErrors } from "../../../src/api/errors.ts";
import type { Session } from "../../../src/tools/cli/connection/session.ts";
import { lookAt, type Target } from "../../../src/tools/doctor/look.ts";
import { vitalsOf } from "../../../src/tools/doctor/vitals.ts";
import { freePort } from "../../support/ports.ts";

const METRICS = `etcd_server_id{server_id="a"} 1\nquorate_build_info 1\nquorate_archive_lag_seconds 1\n`;
const FAILING = `${METRICS}quorate_archive_problem{kind="access"} 1\n`;
const state = { name: "serving" };

/** Without `errors`, the member refuses gRPC calls and /metrics. */
async function look(metrics: string, condition: Condition | string, errors?: string[], readError?: Error) {
  const server = createServer(({ url }, response) => {
    if (url === CONDITION_PATH) response.end(typeof condition === "string" ? condition : JSON.stringify(condition));
    else response.writeHead(errors ? 200 : 503).end(metrics);
  });
  const port = await freePort();
  await once(server.listen(port, "127.0.0.1"), "listening");
  onTestFinished(() => void server.close());
  const url = `http://127.0.0.1:${port}`;
  const session = { reach: async () => ({ url, access: {} }) } as unknown as Session;
  const call = async (rpc: unknown) => {
    if (errors === undefined) throw new Error("refused");
    if (rpc === rpcs.KVRange && readError !== undefined) throw readError;
    return StatusResponse.create({ errors, leader: 1n });
  };
  const seen = await lookAt(
    session,
    { url, isGiven: true, testsProgress: true, member: { endpoint: { call } } } as unknown as Target,
    60_000,
  );
  return { ...seen, ...vitalsOf(seen.status, seen.metrics, "", seen.condition) };
}

test("a member may word its state, its errors and the problems of its archive in any way", async () => {
  const waiting = { name: "waiting", reason: "b is down" };
  expect((await look("not now", { state: waiting })).failure).toMatchObject({ kind: "waiting", state: waiting });
  const errors = [{ kind: "resigned", text: "stepped down, but is not out of memory" }];
  expect((await look(METRICS, { state, errors }, [`etcdserver: ${errors[0]?.text}`])).errors).toEqual(errors);
  const { measured } = await look(FAILING, { state, archiveProblems: [{ kind: "access", text: "no bucket" }] }, []);
  expect(measured?.quorate?.archive?.problems.get("access")).toBe("no bucket");
});

test.each(["404 page not found", '{"state":null}'])("released texts count if the condition is %s", async (page) => {
  const { failure } = await look("the member waits to heal: b is down\n", page);
  expect(failure).toMatchObject({ kind: "waiting", state: { name: "healing", reason: "b is down" } });
  const texts = [
    "etcdserver: gave up the leadership because of x",
    "etcdserver: out of memory, not of disk space",
    "x",
  ];
  const { errors, measured } = await look(FAILING, page, texts);
  expect(errors.map(({ kind }) => kind)).toEqual(["resigned", "out-of-memory", "other"]);
  expect(measured?.quorate?.archive?.problems.get("access")).toBe("the log has the cause");
});

test("the verdict on progress is read even if nothing else shows a problem", async () => {
  const verdict = { hindrance: { cause: "no commit", text: "stuck", peers: ["b"] }, stalledPeers: ["b"] } as const;
  expect(await look(METRICS, { state, ...verdict }, [])).toMatchObject(verdict);
});

test.for([
  ["timeout", true],
  ["noLeader", true],
  ["userEmpty", false],
  ["notSupportedForLearner", false],
] as const)("a read that ends with %s shows missing progress: %s", async ([reason, failsReads]) => {
  expect(await look(METRICS, "", [], apiErrors[reason])).toMatchObject({ failsReads, status: { leader: 1n } });
});
