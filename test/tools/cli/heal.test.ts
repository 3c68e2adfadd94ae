import { expect, onTestFinished, test, vi } from "vitest";
import { freePort } from "../../support/ports.ts";
import { createSecured } from "../../support/secured.ts";
import { failed, typed } from "./terminal.ts";

test("with --endpoints, the files for TLS are checked before the member's data is opened", async () => {
  const { files, paths } = createSecured();
  onTestFinished(() => files.remove());
  const healOnce = vi.fn();
  const words = ["heal", "--data-dir=x", `--endpoints=https://127.0.0.1:${await freePort()}`];
  const run = (flag: string) => typed([...words, flag], { loadHeal: async () => healOnce });
  expect(await run(`--cert=${paths.certFile}`)).toMatchObject({ code: 2 });
  expect(await run(`--cacert=${paths.keyFile}`)).toEqual(
    failed(`--cacert ${paths.keyFile} holds no certificate: it must be a PEM file with one`, 128),
  );
  expect(healOnce).not.toHaveBeenCalled();
});
