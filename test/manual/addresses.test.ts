import { expect, test } from "vitest";
import { relocate, withDefaultAddresses } from "./addresses.ts";

const move = (command: string): string =>
  relocate(withDefaultAddresses(command), [{ name: "m1", client: 10_001, peer: 10_002 }], "/tmp/scratch");

test("addresses and paths move, and keys stay", () => {
  expect(move("x /old/ --dir=/var/lib/etcd 10.0.0.1:2379,http://127.0.0.1:2380/version")).toBe(
    "x /old/ --dir=/tmp/scratch/var/lib/etcd 127.0.0.1:10001,http://127.0.0.1:10002/version",
  );
});

test.each(["etcd --data-dir copy", "ETCD_NAME=a bin/quorate"])("the default addresses of `%s` move", (command) => {
  expect(move(command).match(/1000\d/g)).toEqual(["10001", "10001", "10002", "10002"]);
});

test.each(["https://example.com/", "10.0.0.9:2379", "127.0.0.1:22379", "[::1]:2379"])("%s is refused", (address) => {
  expect(() => move(`x ${address}`)).toThrow("the test has no port for");
});
