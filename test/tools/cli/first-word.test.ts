import { expect, test } from "vitest";
import { isSurelyMember } from "../../../src/server/config/first-word.ts";
import { subcommandOf } from "../../../src/tools/cli/program.ts";

const MEMBERS = ["", "--name m", "-name=m", "--config-file=a", "-wal-dir a", "--heal", "--version"];
const OTHERS = ["-h", "--h", "-help", "--help get", "help flags", "get a", "--endpoints=a get", "-wjson get", "--hex"];
const wordsOf = (line: string): string[] => line.split(" ").filter(Boolean);

test.each(["quorate", "etcd"])("%s starts a member without the commands only if they would start one", (name) => {
  expect([...MEMBERS, ...OTHERS].filter((line) => isSurelyMember(name, wordsOf(line)))).toEqual(MEMBERS);
  expect(MEMBERS.filter((line) => subcommandOf(name, wordsOf(line)) !== undefined)).toEqual([]);
});

test.each(["etcdctl", "etcdutl"])("%s never starts a member", (name) => {
  expect(MEMBERS.filter((line) => isSurelyMember(name, wordsOf(line)))).toEqual([]);
});
