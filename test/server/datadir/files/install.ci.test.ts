import { join } from "node:path";
import { beforeAll, describe, test } from "vitest";
import { builtRelease } from "../../../support/released-version.ts";
import { CURRENT, checkFaults, INSTALLATIONS, type Version } from "../installations.ts";
import { configWith } from "../machine.ts";

const TIMEOUT_MS = 600_000;
let released: Version;

beforeAll(async () => {
  const files = ["bootstrap.ts", "damaged-data.ts", "new-member.ts", "repair.ts"];
  const modules = files.map((file) => import(join(builtRelease("b888c1cc"), "src", "datadir", file)));
  released = Object.assign({}, ...(await Promise.all(modules)));
}, TIMEOUT_MS);

describe.each(["/a/member/wal", "/log"])("with the log in %s", { timeout: TIMEOUT_MS }, (walDir) => {
  const config = configWith(`--wal-dir=${walDir}`);

  test.each(INSTALLATIONS)("$name survives a second fault during the recovery", (installation) =>
    checkFaults(installation, config, [CURRENT, CURRENT, CURRENT]),
  );

  test.each(INSTALLATIONS)(
    "$name can be interrupted in a release and continued here, and the reverse",
    async (installation) => {
      await checkFaults(installation, config, [released, CURRENT]);
      await checkFaults(installation, config, [CURRENT, released]);
    },
  );
});
