import { expect, test } from "vitest";
import { rpcs } from "../../../proto/generated/services.ts";
import { startForTest } from "../../support/fixtures.ts";
import { until } from "../../support/until.ts";

type Line = Readonly<Record<string, unknown>>;

test("slow requests are logged with etcd's fields, and without values", async () => {
  const cluster = await startForTest(1, ["--warning-apply-duration=1ns", "--warning-unary-request-duration=1ns"]);
  const member = cluster.member(0);
  const client = cluster.client(member);
  await client.put("käse", "a secret");
  await client.unary(rpcs.KVRange, { key: "k", rangeEnd: "l" }, { timeoutMs: 10_000 });
  const lines = (msg: string, field: string, text: string): Line[] =>
    member.log
      .split("\n")
      .filter((line) => line.startsWith("{"))
      .map((line) => JSON.parse(line) as Line)
      .filter((line) => line["msg"] === msg && String(line[field]).includes(text));

  await until("the range is logged", () => lines("request stats", "response type", "KV/Range").length > 0);
  expect(lines("request stats", "response type", "KV/Put")[0]).toMatchObject({
    level: "warn",
    "start time": expect.stringMatching(/^\d{4}-.*Z$/),
    "time spent": expect.stringMatching(/^[\d.]+m?s$/),
    remote: expect.stringMatching(/^127\.0\.0\.1:\d+$/),
    "response type": "/etcdserverpb.KV/Put",
    "request count": 1,
    "request size": expect.any(Number),
    "response count": 0,
    "response size": expect.any(Number),
    "request content": expect.stringMatching(/^key:"k.*se" value_size:8 $/),
    steps: expect.any(Object),
  });
  expect(lines("apply request took too long", "request", "put:<key:")[0]).toMatchObject({
    level: "warn",
    took: expect.stringMatching(/ms$/),
    "expected-duration": expect.any(String),
    prefix: "",
    response: "",
  });
  expect(lines("apply request took too long", "prefix", "read-only range ")[0]).toMatchObject({
    request: 'key:"k" range_end:"l" ',
    response: expect.stringMatching(/^range_response_count:1 size:\d+$/),
  });
  expect(member.log).not.toContain("secret");
});
