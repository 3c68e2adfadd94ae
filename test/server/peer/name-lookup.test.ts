import type { LookupAddress } from "node:dns";
import { beforeEach, describe, expect, test } from "vitest";
import { NameLookup } from "../../../src/server/peer/name-lookup.ts";
import { FakeEnv } from "../../support/fake-env.ts";

const A: LookupAddress = { address: "192.0.2.1", family: 4 };
const B: LookupAddress = { address: "192.0.2.2", family: 4 };

interface Asked {
  readonly name: string;
  found(...addresses: LookupAddress[]): void;
  failed(code: string): void;
}

let env: FakeEnv;
let asked: Asked[];
let names: NameLookup;

beforeEach(() => {
  env = new FakeEnv();
  asked = [];
  names = new NameLookup(env, (name, callback) => {
    asked.push({
      name,
      found: (...addresses) => callback(null, addresses),
      failed: (code) => callback(Object.assign(new Error(code), { code }), []),
    });
  });
});

/** The results that the socket gets, in order. */
function dial(name: string, all = false, family = 0): string[] {
  const heard: string[] = [];
  names.lookup(name, { all, family }, (error, address) => {
    const text = Array.isArray(address) ? address.map((each) => each.address).join("+") : address;
    heard.push(error === null ? text : `${error.code}`);
  });
  return heard;
}

describe("names of peers", () => {
  test("there is only one lookup per name at a time, for any number of dials", () => {
    const first = [dial("m1"), dial("m1"), dial("m1", true)];
    const second = dial("m2");
    expect(asked.map(({ name }) => name)).toEqual(["m1", "m2"]);
    asked[0]?.found(A, B);
    expect(first).toEqual([["192.0.2.1"], ["192.0.2.1"], ["192.0.2.1+192.0.2.2"]]);
    asked[1]?.found(B);
    expect(second).toEqual(["192.0.2.2"]);
    dial("m1");
    expect(asked.map(({ name }) => name)).toEqual(["m1", "m2", "m1"]);
  });

  test("only addresses of the wanted family count, as for a socket that has an address of its own", () => {
    const heard = [dial("m1", false, 4), dial("m1", true, 6), dial("m1")];
    asked[0]?.found({ address: "2001:db8::1", family: 6 }, A);
    expect(heard).toEqual([["192.0.2.1"], ["2001:db8::1"], ["2001:db8::1"]]);
    const none = dial("m2", false, 6);
    asked[1]?.found(A);
    expect(none).toEqual(["ENOTFOUND"]);
  });

  test("a name without a known address returns the error of the resolver and is looked up again", () => {
    const first = dial("m1");
    asked[0]?.failed("EAI_AGAIN");
    const second = dial("m1");
    asked[1]?.found();
    expect([first, second]).toEqual([["EAI_AGAIN"], ["ENOTFOUND"]]);
    const third = dial("m1");
    asked[2]?.found(A);
    expect(third).toEqual(["192.0.2.1"]);
  });

  test("the last known address is used while the resolver is slow or fails, and a new one replaces it", async () => {
    dial("m1");
    asked[0]?.found(A);
    const slow = dial("m1");
    await env.advance(499);
    expect(slow).toEqual([]);
    await env.advance(1);
    expect(slow).toEqual(["192.0.2.1"]);
    const failed = dial("m1", true);
    expect(asked).toHaveLength(2);
    asked[1]?.failed("EAI_AGAIN");
    expect([slow, failed]).toEqual([["192.0.2.1"], ["192.0.2.1"]]);
    await env.advance(1_000);
    expect(failed).toEqual(["192.0.2.1"]);
    const moved = dial("m1");
    asked[2]?.found(B);
    expect(moved).toEqual(["192.0.2.2"]);
  });
});
