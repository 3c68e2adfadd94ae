import { expect, onTestFinished, test } from "vitest";
import { commandLineWith } from "../../../src/tools/cli/terminal/ask-once.ts";

test.each([
  ["--auth-jwt-token secret", "--auth-jwt-token TOKEN"],
  ["--auth-jwt-token=secret=", "--auth-jwt-token=TOKEN"],
  ["--user ann --password secret", "--user ann --password PASSWORD"],
  ["--user=ann:se:cret", "--user=ann:PASSWORD"],
])("a suggested command hides the secret of %s", (given, shown) => {
  const { argv } = process;
  onTestFinished(() => {
    process.argv = argv;
  });
  process.argv = ["node", "quorate", "apply", ...given.split(" "), "keys.yaml"];
  expect(commandLineWith(["--yes"])).toBe(`quorate apply ${shown} keys.yaml --yes`);
});
