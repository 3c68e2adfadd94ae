import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { inspect } from "node:util";
import { afterAll, expect, test } from "vitest";
import { config } from "./parse.ts";

const directory = mkdtempSync(join(tmpdir(), "quorate-password-"));
const path = join(directory, "password");
afterAll(() => rmSync(directory, { recursive: true }));

function read(content: string | Buffer): string | undefined {
  writeFileSync(path, content);
  return config([`--root-password-file=${path}`]).rootPassword?.();
}

test("the encoding and the line ending of the file do not change the password", () => {
  const marked = "\ufeffopen sésame\r\n";
  const files = ["open sésame", "open sésame\n  \n", marked, Buffer.from(marked, "utf16le")];
  for (const content of files) expect(read(content)).toBe("open sésame");
});

test.each([
  ["is empty", " \n"],
  ["several lines", "sesame\nsesame"],
  ["white space", "sesame \r\n"],
  ["invisible", "sesame\u200b"],
  ["over 72 bytes", `sesame${"é".repeat(34)}`],
  ["save it as UTF-8", Buffer.from("sesame é", "latin1")],
])("a bad password is refused, and not quoted: %s", (message, content) => {
  expect(() => read(content)).toThrow(new RegExp(`^(?!.*sesame).*${message}`, "s"));
});

test("the variables count also beside a configuration file, and the settings do not show the password", () => {
  writeFileSync(path, "sesame");
  for (const env of [{ ETCD_ROOT_PASSWORD: "sesame\n" }, { ETCD_ROOT_PASSWORD_FILE: path }]) {
    for (const parsed of [config([], env), config(["--config-file=f"], env, "name: a")]) {
      expect([parsed.rootPassword?.(), parsed.warnings]).toEqual(["sesame", []]);
      expect(inspect(parsed, { depth: null })).not.toContain("sesame");
    }
  }
  expect(config([], { ETCD_ROOT_PASSWORD: "other", ETCD_ROOT_PASSWORD_FILE: path }).rootPassword?.()).toBe("sesame");
  expect(() => config(["--config-file=f", "--root-password-file=p"], {}, "name: a")).toThrow("root-password-file in f");
});

test("Bitnami's scripts enable authentication themselves", () => {
  const { rootPassword, warnings } = config([], { ETCD_ROOT_PASSWORD: "sesame", ETCD_DAEMON_USER: "etcd" });
  expect([rootPassword, warnings.at(-1)]).toEqual([undefined, expect.stringContaining("left to Bitnami's scripts")]);
});
