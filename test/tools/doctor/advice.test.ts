import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { Metrics } from "../../../src/tools/cli/connection/metrics.ts";
import { STATE_WORDS } from "../../../src/tools/doctor/states.ts";
import { projectFiles } from "../../support/project-files.ts";
import { diagnose, NOW, SILENT, sample, stepsOf, vitalsOf } from "./made-up-cluster.ts";

const joining = (id: string, value: string) => `quorate_setting_info{member="${id}",setting="join",value="${value}"} 1`;

test.each([
  ["quorate_heal_enabled 1", "healing is already on", /^Healing is on/],
  [joining("c", "http://a:1"), "healing is already on", /^Healing is on/],
  ["quorate_heal_enabled 0", "restart m3 with --heal.", /^Heal m3.* Stop m3.* quorate heal/],
  [joining("c", "none"), "add --heal unless", /^A member with --heal/],
  [joining("a", "http://a:1"), "add --heal unless", /^A member with --heal/],
])("the advice to heal follows %s", (text, lost, corrupt) => {
  const metrics = new Metrics(text);
  const vitals = vitalsOf("c", NOW, { hasLostData: true });
  expect(stepsOf(diagnose({ changed: { c: { metrics, vitals } } }).problems[0])).toContain(lost);
  const alarms = [{ type: "CORRUPT", memberId: "c" }];
  expect(stepsOf(diagnose({ all: { alarms }, changed: { c: { metrics } } }).problems[0])).toMatch(corrupt);
});

test.each([
  ["http://a:1", "http://a:1", {}, /^Start it [^.]* the --join of/],
  ["none", "none", {}, /^Start it [^.]* and --initial-cluster-state/],
  ["", "", { quorate: undefined }, /^Start it [^.]* and --initial-cluster-state/],
  ["http://a:1", "none", {}, /^If the members have --join/],
  ["none", "", {}, /^If the members have --join/],
])("the advice to start a member follows the --join values '%s' and '%s'", (a, b, measured, advice) => {
  const told = (id: string, value: string) => ({ metrics: new Metrics(value && joining(id, value)) });
  const changed = { a: told("a", a), b: told("b", b), c: { ...SILENT, isStarted: false } };
  const { problems } = diagnose({ all: { measured }, changed, history: [sample(0)] });
  expect(problems.find(({ kind }) => kind === "member-not-started")?.nextStep).toMatch(advice);
});

test("docs/findings.md has each kind of finding", () => {
  const read = (file: string): string => readFileSync(new URL(`../../../${file}`, import.meta.url), "utf8");
  const source = projectFiles(/^src\/tools\/doctor\/rules\//)
    .map(read)
    .join("");
  const kinds = [
    ...(source.match(/(?<=^ +kind: .*")[a-z-]+(?=")/gm) ?? []),
    ...(source.match(/\w+(?=: \{\n +title:)/g) ?? []).map((kind) => `archive-${kind}`),
    ...Object.keys(STATE_WORDS).map((state) => `member-${state}`),
  ];
  expect(kinds).toEqual(expect.arrayContaining(["old-backup", "archive-keys"]));
  const page = read("docs/findings.md");
  expect(kinds.filter((kind) => !page.includes(`\`${kind}\``))).toEqual([]);
});

test("with --heal and no --join, the advice covers a lost disk and a lost machine", () => {
  const told = (id: string) => ({ metrics: new Metrics(`${joining(id, "none")}\nquorate_heal_enabled 1`) });
  const { problems } = diagnose({ changed: { a: told("a"), b: told("b"), c: SILENT }, history: [sample(0)] });
  expect(stepsOf(problems[0])).toMatch(/lost its disk.*lost for good.*`member remove` and `member add`/);
});
