import { expect, test } from "vitest";
import { SimpleTokens } from "../../../../src/server/member/auth/simple-tokens.ts";
import { Scope } from "../../../../src/server/replication/scope.ts";
import { FakeEnv } from "../../../support/fake-env.ts";

test("tokens beyond their share of the heap end early, but not one that is in use", async () => {
  const env = new FakeEnv();
  const tokens = new SimpleTokens(new Scope(env), 300_000, 128 << 20);
  const idle = Array.from({ length: 50_000 }, (_, i) => `abcdefghijklmnop.${i}`);
  tokens.add("busy.1", "ann");
  for (const [at, token] of idle.entries()) {
    tokens.add(token, "application");
    if (at % 5_000 > 0) continue;
    await env.advance(1_000);
    expect(tokens.userOf("busy.1")).toBe("ann");
  }
  expect(idle.slice(0, 15_000).some((token) => tokens.has(token))).toBe(false);
  expect(idle.slice(-30_000).every((token) => tokens.has(token))).toBe(true);
});
