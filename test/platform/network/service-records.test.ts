import { expect, test } from "vitest";
import { namesToTry } from "../../../src/platform/network/service-records.ts";

test.each([
  ["a.b", "", "host", ["a.b"]],
  ["a.b", "nameserver 127.0.0.1", "host.lan", ["a.b", "a.b.lan"]],
  ["a.b", "search one  two. # three\r\n;search four", "host.lan", ["a.b", "a.b.one", "a.b.two."]],
  ["a.b", "search one\ndomain two", "host", ["a.b", "a.b.two"]],
  ["a.b", "search .", "host.lan", ["a.b"]],
  ["a.b", "search one\noptions rotate ndots:2\noptions edns0", "host", ["a.b.one", "a.b"]],
  ["a.b.c", "search one\noptions ndots:2", "host", ["a.b.c", "a.b.c.one"]],
  ["a.b.", "search one\noptions ndots:5", "host", ["a.b."]],
])("%s with the settings %j on %s is looked up as %j", (name, settings, host, names) => {
  expect(namesToTry(name, settings, host)).toEqual(names);
});
