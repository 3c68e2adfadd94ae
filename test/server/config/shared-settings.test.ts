import { expect, onTestFinished, test } from "vitest";
import { TlsFiles } from "../../../src/platform/tls/tls-files.ts";
import { type Config, parseConfig } from "../../../src/server/config/config.ts";
import { MAX_SETTING_LENGTH, sharedSettings } from "../../../src/server/config/shared-settings.ts";
import { CertificateFiles, createAuthority } from "../../support/certificates.ts";
import { silent } from "../../support/silent-logger.ts";

const configOf = (flags: string, memory?: number): Config =>
  (parseConfig(flags.split(" "), {}, String, undefined, memory) as { config: Config }).config;
const told = (flags: string, memory?: number) => Object.fromEntries(sharedSettings(configOf(flags, memory)));
const JOIN = "--join-token-file=t --join=";

test("members of all releases tell these texts, which have no secrets", () => {
  const archive = "--archive=s3://b/p --archive-recipient=age1secret23456789 --archive-identity-file=secret";
  expect(told(`${JOIN}http://me:secret@a:1,unix://b:2?secret --cluster-size=3 --memory-limit=1GB ${archive}`)).toEqual({
    join: "http://a:1,unix://b:2",
    "cluster-size": "3",
    archive: "s3://b/p",
    "archive-read-only": "false",
    "archive-retention": "604800s",
    "archive-recipient": "age1...23456789",
    "quota-backend-bytes": "2147483648",
    "auto-compaction-before-quota": "false",
    "max-request-bytes": "1572864",
    "max-txn-ops": "128",
    "max-learners": "1",
    "prefix-quota": "none",
    "memory-limit": "1000000000",
    "trusted-ca-file": "none",
    "peer-trusted-ca-file": "none",
  });
});

test("--archive-read-only needs --archive-restore, and makes the settings for writing irrelevant", () => {
  const flags = `${JOIN}http://a:1 --archive=s3://b --archive-read-only --archive-recipient=age1a`;
  expect(() => configOf(flags)).toThrow("--archive-read-only needs --archive-restore");
  expect(configOf(`${flags} --archive-restore`).archive).toMatchObject({ isReadOnly: true, recipients: [] });
  const settings = Object.entries(told(`${flags} --archive-restore`));
  expect(settings.filter(([name]) => name.startsWith("archive-"))).toEqual([["archive-read-only", "true"]]);
});

test.each([
  [`${JOIN}http://a:1,http://b:1`, `${JOIN}HTTP://B:1,http://a:1`],
  ["--initial-cluster=a=http://a:1", "--initial-cluster=a=http://a:1,b=http://b:1"],
  ["--archive=file:///a/b", "--archive=FILE:///a//%62/"],
  ["--archive=s3://a/b", "--archive=S3://a//b/ --archive-retention=10080m"],
  ["--archive=s3://a --archive-recipient=age1a,age1b", "--archive=s3://a/ --archive-recipient=age1b,age1a,age1b"],
  ["--quota-backend-bytes=0", "--quota-backend-bytes=2147483648"],
  ["--quota-backend-bytes=-1", "--quota-backend-bytes=-2"],
  ["--memory-limit=1GiB", "--memory-limit=1024m"],
])("%s equals %s, also on a larger machine", (one, other) => {
  expect(told(one, 2 ** 29)).toEqual(told(other, 2 ** 33));
});

test("long values are shortened, and stay different", () => {
  const [one, other] = ["a", "b"].map((end) => told(`--archive=s3://b/${"x".repeat(600)}${end}`)["archive"]);
  expect(one?.length).toBeLessThan(MAX_SETTING_LENGTH);
  expect(one).not.toBe(other);
});

test("the CAs in use count, in any order", () => {
  const files = new CertificateFiles();
  onTestFinished(() => files.remove());
  const [a, b] = [createAuthority().cert, createAuthority().cert];
  const config = configOf(`--peer-trusted-ca-file=${files.text("ca", a)}`);
  const tls = new TlsFiles(config.peerTls, silent);
  const withFile = (text: string) => {
    files.text("ca", text);
    return sharedSettings(config, undefined, tls).get("peer-trusted-ca-file");
  };
  const both = withFile(`${a}\n${b}`);
  expect(withFile(`# a comment\n${b}\n${a}\n${b}`)).toBe(both);
  expect(withFile("damaged")).toBe(both);
  expect(withFile(a)).not.toBe(both);
});
