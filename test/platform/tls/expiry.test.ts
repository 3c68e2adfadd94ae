import { expect, test } from "vitest";
import { watchExpiries } from "../../../src/platform/tls/expiry.ts";
import { FakeEnv } from "../../support/fake-env.ts";
import { silent } from "../../support/silent-logger.ts";

const DAY_MS = 86_400_000;

test("a running member warns once a day from 14 days before the end, until the file is renewed", async () => {
  const env = new FakeEnv();
  const file = { flag: "cert-file", path: "tls.crt", endsAt: env.wallClock() + 15.5 * DAY_MS };
  const lines: string[] = [];
  const watch = watchExpiries(() => [file], env, { ...silent, warn: (_, text) => lines.push(text) });
  const loggedIn = async (days: number): Promise<string[]> => {
    await env.advance(days * DAY_MS);
    return lines.splice(0);
  };
  expect(await loggedIn(1)).toEqual([]);
  expect(await loggedIn(14)).toEqual(Array(14).fill("a certificate expires within 14 days"));
  expect(await loggedIn(2)).toEqual(Array(2).fill("a certificate has expired, so new connections fail"));
  file.endsAt = env.wallClock() + 17 * DAY_MS;
  expect(await loggedIn(2)).toEqual([]);
  watch.cancel();
  expect(await loggedIn(20)).toEqual([]);
});
