import { pino } from "pino";
import { expect, test } from "vitest";
import { createNodeEnv } from "../../../src/platform/node-env.ts";
import { isDialledOrigin, originCheck } from "../../../src/server/client-port/origin-check.ts";
import { config } from "../config/parse.ts";

test.each([
  ["http://10.7.0.1:2379", "10.7.0.1:2379", false, true],
  ["http://[fd00:0::1]:2379", "[fd00::1]:2379", false, true],
  ["http://localhost:12379/", "localhost:12379", false, true],
  ["https://Quorate.prod.svc:443", "quorate.prod.svc", true, true],
  ["http://rebound.example:2379", "rebound.example:2379", false, false],
  ["https://rebound.example:2379", "rebound.example:2379", false, false],
  ["http://10.7.0.1:8080", "10.7.0.1:2379", false, false],
  ["http://10.7.0.2:2379", "10.7.0.1:2379", false, false],
  ["http://quorate.prod.svc", "quorate.prod.svc", true, false],
  ["https://news.example", "quorate.prod.svc", true, false],
  ["null", "10.7.0.1:2379", false, false],
  ["null", "", true, false],
  ["http://10.7.0.1:2379", undefined, false, false],
])("the origin %s with the host %s and TLS %s is the dialled one: %s", (origin, host, isSecure, expected) => {
  expect(isDialledOrigin(origin, host, isSecure)).toBe(expected);
});

test.each([
  ["http://admin.example", false],
  ["http://ADMIN.example:80", false],
  ["https://db.example:443", false],
  ["http://481516234299:2379", false],
  ["https://admin.example", true],
  ["http://admin.example:8080", true],
  ["null", true],
])("origins are compared as URLs: %s is refused: %s", (origin, expected) => {
  const settings = config([
    "--cors=http://Admin.example:80",
    "--advertise-client-urls=https://db.example:443,http://481516234299:2379",
  ]);
  const refuses = originCheck(settings, { env: createNodeEnv(), logger: pino({ enabled: false }) });
  expect(refuses(origin, "127.0.0.1:1")).toBe(expected);
});
