import { expect, test } from "vitest";
import { config as parse } from "./parse.ts";

const configOf = (words: string[], findHost: () => string | undefined, file?: string) =>
  parse(words, {}, file, findHost);
const everywhere = "--listen-peer-urls=http://0.0.0.0:7";

test.each([
  [[everywhere], "10.0.0.1", "http://10.0.0.1:7"],
  [[everywhere], "fd00::1", "http://[fd00::1]:7"],
  [[everywhere], undefined, "http://localhost:2380"],
  [["--listen-peer-urls=https://0.0.0.0:7", "--peer-auto-tls"], "10.0.0.1", "https://10.0.0.1:7"],
  [[everywhere, "--initial-advertise-peer-urls=http://localhost:2380"], "10.0.0.1", "http://10.0.0.1:7"],
  [[everywhere, "--initial-advertise-peer-urls=http://localhost:7"], "10.0.0.1", "http://localhost:7"],
  [[everywhere, "--initial-cluster=default=http://localhost:2380"], "10.0.0.1", "http://localhost:2380"],
  [["--listen-peer-urls=http://127.0.0.1:7,http://0.0.0.0:8"], "10.0.0.1", "http://localhost:2380"],
])("with %j on a machine with the address %s, the peer URL is %s", (words, host, url) => {
  expect(configOf(words, () => host)).toMatchObject({
    advertisePeerUrls: [url],
    initialCluster: [{ urls: [url] }],
    settings: { "initial-advertise-peer-urls": [url] },
  });
});

test("only a configuration file may have client addresses without advertising some", () => {
  const file = "listen-client-urls: http://0.0.0.0:7";
  expect(configOf(["--config-file=f"], () => "10.0.0.1", file).advertiseClientUrls).toEqual(["http://10.0.0.1:7"]);
  expect(() => configOf(["--listen-client-urls=http://0.0.0.0:7"], () => "10.0.0.1")).toThrow(
    "--advertise-client-urls is required when --listen-client-urls is set explicitly",
  );
});

test("a member that may not list the interfaces keeps the default and warns", () => {
  const config = configOf([everywhere], () => {
    throw new Error("not allowed");
  });
  expect(config.advertisePeerUrls).toEqual(["http://localhost:2380"]);
  expect(config.warnings).toEqual([expect.stringContaining("not allowed): set --initial-advertise-peer-urls")]);
});
