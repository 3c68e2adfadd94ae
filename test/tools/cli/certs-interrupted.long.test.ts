import { X509Certificate } from "node:crypto";
import * as fs from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { typed } from "./terminal.ts";

const fault = vi.hoisted(() => ({ changesLeft: 0 }));
// Each change of a file ends with a sync of its directory.
vi.mock("node:fs", async (original) => {
  const real = await original<typeof fs>();
  const fsyncSync = (): void => {
    if (--fault.changesLeft === 0) throw new Error("interrupted");
  };
  return { ...real, fsyncSync };
});

const STEPS = ["trust", "sign", "retire"];

test.each(STEPS)("the step %s can be interrupted after each change", { timeout: 300_000 }, async (broken) => {
  for (let changes = 1, isInterrupted = true; isInterrupted; changes++) {
    const dir = fs.mkdtempSync(join(tmpdir(), "quorate-certs-"));
    onTestFinished(() => fs.rmSync(dir, { recursive: true }));
    const read = (file: string): string => fs.readFileSync(join(dir, file), "utf8");
    const cas = (file: string) =>
      read(file)
        .split(/(?=-----BEGIN)/)
        .map((pem) => new X509Certificate(pem));
    const keys = () =>
      fs
        .readdirSync(dir)
        .filter((file) => file.endsWith(".key"))
        .map(read);
    const certs = async (...words: string[]): Promise<string> => {
      const before = keys();
      const { err } = await typed(["certs", "--dir", dir, ...words], { wallTime: () => "2030-01-01T12:00:00Z" });
      expect(keys()).toEqual(expect.arrayContaining(before));
      for (const [bundle, name] of Object.entries({
        "m1/ca.crt": "m1",
        "app/ca.crt": "m1",
        "m1/trusted-ca.crt": "app",
      })) {
        const shown = new X509Certificate(read(`${name}/tls.crt`));
        expect(cas(bundle).some(({ publicKey }) => shown.verify(publicKey))).toBe(true);
      }
      return err;
    };
    await certs("m1=db1", "--client=app");
    const old = [read("ca.crt"), read("client-ca.crt")];
    for (const step of STEPS) {
      if (step === broken) {
        fault.changesLeft = changes;
        isInterrupted = (await certs("--rotate-ca", step)) === "Error: interrupted\n";
        fault.changesLeft = 0;
        expect(isInterrupted || changes > 3).toBe(true);
        expect(await certs("--renew")).toBe("");
      }
      expect(await certs("--rotate-ca", step)).toMatch(step === "retire" ? /^$|it has finished/ : /^$/);
    }
    expect(await certs("--renew")).toBe("");
    expect(keys()).toHaveLength(4);
    expect(read("m1/trusted-ca.crt")).toBe(read("client-ca.crt") + read("ca.crt"));
    for (const ca of old) expect(read("m1/trusted-ca.crt")).not.toContain(ca);
  }
});
