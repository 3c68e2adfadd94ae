import { expect, test } from "vitest";
import { readConfigFile } from "../../../src/server/config/config-file.ts";
import { FlagReader } from "../../../src/server/config/flag-reader.ts";
import { type Container, withImageDataDir } from "../../../src/server/config/image-volumes.ts";
import { openGaps, protectionGaps, refuseUnprotectedBootstrap } from "../../../src/server/config/protection.ts";
import type { Settings } from "../../../src/server/config/settings.ts";
import { type Environment, readCommandLine } from "../../../src/server/config/sources.ts";

interface Scene {
  /** Paths of named volumes, with ":ro" if they are read-only. */
  readonly volumes?: readonly string[];
  readonly data?: readonly string[];
  readonly unreadable?: string;
  readonly file?: string;
  readonly flags?: readonly string[];
  readonly env?: Environment;
}

const BITNAMI = "/bitnami/etcd/data";
const WITHOUT_ENTRY_POINT = { QUORATE_IN_IMAGE: "true" };

function containerOf({ volumes = [], data = [], unreadable, file }: Scene): Container {
  const line = (name: string, volume: string): string => {
    const [path, access = "rw"] = volume.split(":");
    return `9 8 254:0 /var/lib/docker/volumes/${name}/_data ${path} ${access},relatime master:1 - ext4 /dev/vda rw`;
  };
  const mounts = [
    "8 7 0:50 / / rw,relatime - overlay overlay rw",
    line("5e".repeat(32), "/data"),
    ...volumes.map((volume) => line("named", volume)),
  ];
  return {
    workingDirectory: "/data",
    mountInfo: mounts.join("\n"),
    hasData: (directory) => (unreadable && directory.startsWith(unreadable) ? undefined : data.includes(directory)),
    hasFile: (path) => path === file,
  };
}

function settingsOf(scene: Scene) {
  const { flags = [], env = { QUORATE_DEFAULT_DATA_DIR: "/data" } } = scene;
  const warnings: string[] = [];
  return { env, warnings, settings: withImageDataDir(readCommandLine(flags), env, warnings, () => containerOf(scene)) };
}

function start(scene: Scene) {
  const { settings, warnings } = settingsOf(scene);
  return { dataDir: settings.get("data-dir")?.value, warnings };
}

function gapsOf(scene: Scene, given: Settings = new Map()) {
  const { settings, env } = settingsOf(scene);
  return protectionGaps({ flags: new FlagReader(settings), env, given, ignored: [] }, () => containerOf(scene));
}

test.each<[string, Scene]>([
  ["/data", {}],
  ["/data", { volumes: ["/data"], data: ["/data"], env: WITHOUT_ENTRY_POINT }],
  ["/data", { unreadable: "/etcd-data" }],
  ["/data", { volumes: ["/etcd", "/var/etcd/ssl", "/etcd-data:ro", "/bit"] }],
  ["/data", { volumes: ["/data", "/bitnami/etcd"] }],
  ["/data/default.etcd", { env: WITHOUT_ENTRY_POINT }],
  ["/data/default.etcd", { volumes: ["/data"], data: ["/data/default.etcd"] }],
  [BITNAMI, { volumes: ["/bitnami"] }],
  [BITNAMI, { volumes: ["/bitnami/etcd"] }],
  [BITNAMI, { volumes: [BITNAMI] }],
  ["/default.etcd", { volumes: ["/default.etcd"] }],
  ["/etcd-data/a.etcd", { volumes: ["/etcd-data"], flags: ["--name=a"], data: ["/etcd-data/b.etcd"] }],
  ["/etcd", { volumes: ["/bitnami/etcd", "/etcd"], data: ["/etcd"] }],
  ["/var/lib/etcd/default.etcd", { volumes: ["/var/lib/etcd"], env: WITHOUT_ENTRY_POINT }],
  ["/var/lib/etcd/db", { volumes: ["/var/lib/etcd"], flags: ["--data-dir=db"] }],
  ["/var/lib/etcd", { volumes: ["/var/lib/etcd"], data: ["/var/lib/etcd"] }],
  ["/var/lib/etcd", { volumes: ["/var/lib/etcd"], flags: ["--data-dir=/var/lib/etcd"], data: ["/data"] }],
  ["db", { volumes: ["/var/lib/etcd"], flags: ["--data-dir=db"], env: {} }],
])("the first start and the next one use %s: %j", (dataDir, scene) => {
  expect(start(scene)).toEqual({ dataDir, warnings: [] });
  expect(start({ ...scene, data: [...(scene.data ?? []), dataDir] })).toEqual({ dataDir, warnings: [] });
});

test.each<Scene>([{ data: ["/data"] }, { data: ["/data", BITNAMI] }, { unreadable: "/data" }])(
  "data in /data stays in use, with a warning: %j",
  (scene) => {
    expect(start({ volumes: ["/bitnami/etcd"], ...scene })).toEqual({
      dataDir: "/data",
      warnings: [expect.stringContaining(`${BITNAMI}. /data is lost with this container`)],
    });
  },
);

test.each<[string, Scene]>([
  [`cannot see whether ${BITNAMI} has data`, { volumes: ["/bitnami/etcd"], unreadable: "/bitnami/etcd" }],
  [`several volumes have data (${BITNAMI}, /etcd)`, { volumes: ["/bitnami", "/etcd"], data: [BITNAMI, "/etcd"] }],
  ["/data has no data, but /etcd-data has", { volumes: ["/data", "/etcd-data:ro"], data: ["/etcd-data"] }],
])("no member starts empty beside data: %s", (message, scene) => {
  expect(() => start(scene)).toThrow(message);
});

test("the log does not stay in the container while the store goes to a volume", () => {
  const flags = ["--data-dir=db", "--wal-dir=wal"];
  expect(() => start({ volumes: ["/var/lib/etcd"], flags })).toThrow("the log would be in /data/wal");
  expect(start({ volumes: ["/data"], flags }).dataDir).toBe("/data/db");
});

const BESIDE = { volumes: ["/bitnami/etcd"], flags: ["--data-dir=/etcd_data"] };

test.each<[string, Scene]>([
  [`${BITNAMI} has data, but the data directory is /etcd_data`, { ...BESIDE, data: [BITNAMI] }],
  [`${BITNAMI} has data`, { ...BESIDE, volumes: ["/bitnami", "/etcd_data"], data: [BITNAMI] }],
  [`${BITNAMI} has data`, { ...BESIDE, flags: ["--data-dir=db"], data: [BITNAMI] }],
  [`${BITNAMI} has data`, { ...BESIDE, flags: ["--data-dir=/bitnami/etcd"], data: [BITNAMI] }],
  [`${BITNAMI} has data`, { volumes: ["/bitnami/etcd"], data: ["/data", BITNAMI] }],
  ["/data has data", { ...BESIDE, volumes: ["/etcd_data"], data: ["/data"], env: WITHOUT_ENTRY_POINT }],
  [`cannot see whether ${BITNAMI} has data`, { ...BESIDE, unreadable: "/bitnami/etcd" }],
])("no cluster is bootstrapped, and an existing one runs: %s", (reason, scene) => {
  const gaps = gapsOf(scene);
  expect(() => refuseUnprotectedBootstrap(gaps)).toThrow(`would lack existing data: ${reason}`);
  expect(openGaps(gaps, false)).toEqual([]);
});

test.each<Scene>([
  { ...BESIDE, volumes: [] },
  { ...BESIDE, flags: [`--data-dir=${BITNAMI}/`], data: [BITNAMI] },
  { ...BESIDE, data: [BITNAMI], env: {} },
  { ...BESIDE, volumes: [], unreadable: "/var/lib/etcd" },
])("a cluster may be bootstrapped: %j", (scene) => {
  expect(gapsOf(scene)).toEqual([]);
});

test("no cluster is bootstrapped beside an empty volume", () => {
  const gaps = gapsOf(BESIDE);
  expect(() => refuseUnprotectedBootstrap(gaps)).toThrow("would lack a volume: the data directory /etcd_data is lost");
  expect(openGaps(gaps, false)).toEqual([]);
});

test.each([[[]], [[BITNAMI]], [["/etcd_data"]]])("a data directory beside the volume causes a warning: %j", (data) => {
  expect(start({ ...BESIDE, data })).toEqual({
    dataDir: "/etcd_data",
    warnings: [expect.stringContaining(`/etcd_data is lost with this container, and the volume for ${BITNAMI}`)],
  });
});

test("the configuration file of Bitnami's image counts as missing protection until the member reads a file", () => {
  const file = "/opt/bitnami/etcd/conf/etcd.yaml";
  const gaps = gapsOf({ file }, new Map([["name", { name: "name", value: "a", source: "ETCD_NAME" }]]));
  expect(() => refuseUnprotectedBootstrap(gaps)).toThrow("name it in ETCD_CONFIG_FILE");
  expect(openGaps(gaps, true)).toHaveLength(1);
  const read = readConfigFile(file, () => "name: a", { warnings: [], ignored: [] });
  expect(gapsOf({ file }, read)).toEqual([]);
});
