import { expect, test } from "vitest";
import { createSecured } from "../../support/secured.ts";
import { typed } from "./terminal.ts";

const run = (flag: string) => typed(["rebuild", "--data-dir=x", "--endpoints=https://127.0.0.1:1", flag]);

test("the files for TLS are checked before anything else", async () => {
  const { files, paths } = createSecured();
  expect(await run(`--cert=${paths.certFile}`)).toMatchObject({ code: 2 });
  expect(await run(`--cacert=${paths.keyFile}`)).toMatchObject({
    code: 1,
    err: `Not rebuilt: --cacert ${paths.keyFile} holds no certificate: it must be a PEM file with one\n`,
  });
  files.remove();
});
