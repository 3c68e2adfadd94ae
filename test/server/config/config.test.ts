import { describe, expect, test } from "vitest";
import { canSharePorts } from "../../../src/platform/network/shared-ports.ts";
import { type Config, checkInitialCluster, parseConfig, requestTimeoutMs } from "../../../src/server/config/config.ts";
import { flags } from "../../../src/server/config/flags.ts";
import { minLeaseTtlSeconds } from "../../../src/server/datadir/start/restored-machine.ts";
import { config, refused } from "./parse.ts";

const kindOf = (...argv: string[]): string => parseConfig(argv, {}, () => "").kind;

describe("the command line", () => {
  test("without flags, the member has etcd's defaults", () => {
    expect(config([])).toMatchObject({
      name: "default",
      dataDir: "default.etcd",
      walDir: "default.etcd/member/wal",
      listenClientUrls: ["http://localhost:2379"],
      listenPeerUrls: ["http://localhost:2380"],
      initialCluster: [{ name: "default", urls: ["http://localhost:2380"] }],
      initialClusterToken: "etcd-cluster",
      heartbeatMs: 100,
      electionMs: 1000,
      preVote: true,
      maxTxnOps: 128,
      maxRequestBytes: 1_572_864,
      compactionPauseMs: 10,
      progressNotifyMs: 600_000,
    });
  });

  test("--etcd-version is a minor version that members can report, also as variable and in a file", () => {
    expect(config([]).etcdVersion).toBeUndefined();
    expect(config(["--etcd-version=3.5"]).etcdVersion).toBe("3.5");
    expect(config([], { ETCD_ETCD_VERSION: "3.7" }).etcdVersion).toBe("3.7");
    expect(config(["--config-file=f"], {}, "etcd-version: 3.6").etcdVersion).toBe("3.6");
    for (const value of ["3.4", "3.8", "3.5.30", "3", "x"]) {
      expect(refused([`--etcd-version=${value}`]).message).toContain("must be one of 3.5, 3.6, 3.7");
    }
  });

  test("flags start with one or two dashes, and the value follows after = or as the next word, except for booleans", () => {
    expect(config(["-name", "a"]).name).toBe("a");
    expect(config(["--name=a=b"]).name).toBe("a=b");
    expect(config(["--pre-vote=false"]).preVote).toBe(false);
    expect(config(["--pre-vote", "--name", "x"])).toMatchObject({ preVote: true, name: "x" });
  });

  test("an unknown flag or an invalid value exits with 2", () => {
    expect(refused(["--no-such-flag=1"])).toMatchObject({ exitCode: 2 });
    expect(refused(["--no-such-flag=1"]).message).toBe("flag provided but not defined: -no-such-flag");
    expect(refused(["--data-dri=x"]).message).toBe(
      "flag provided but not defined: -data-dri\nDid you mean '--data-dir'?",
    );
    expect(refused(["--heartbeat-interval=soon"]).message).toMatch(
      /^invalid value "soon" for flag -heartbeat-interval/,
    );
    expect(refused(["--heartbeat-interval=soon"]).exitCode).toBe(2);
    expect(refused(["--compaction-sleep-interval=10"]).exitCode).toBe(2);
    expect(refused(["--name"]).message).toMatch(/^flag needs an argument: -name/);
    expect(refused(["stray"])).toMatchObject({ message: "'stray' is not a valid flag", exitCode: 1 });
    expect(refused(["gateway", "start", "--name=a"]).message).toContain("Quorate has no `gateway`");
  });

  test("durations use Go's notation", () => {
    expect(config(["--compaction-sleep-interval=1m1.5s"]).compactionPauseMs).toBe(61_500);
    expect(config(["--compaction-sleep-interval=250us"]).compactionPauseMs).toBe(0.25);
  });

  test("--host-whitelist and --cors are lists; an origin is a URL without a path", () => {
    expect(config([])).toMatchObject({ allowedHosts: ["*"], allowedOrigins: [] });
    expect(config(["--host-whitelist=a.example, 10.0.0.7"]).allowedHosts).toEqual(["a.example", "10.0.0.7"]);
    const origins = ["http://a.example:8080", "https://b.example"];
    expect(config([`--cors=${origins.join()}`]).allowedOrigins).toEqual(origins);
    expect(config(["--cors=HTTP://A.example:8080,https://b.example:443"]).allowedOrigins).toEqual(origins);
    for (const origin of ["", "a.example", "ftp://a:1", "http://a:1/page", "http://a:1,*", "http://a:x"]) {
      expect(refused([`--cors=${origin}`]).message).toContain("is not an origin such as http://example.com:8080");
    }
  });

  test("--version and --help take precedence over other flags", () => {
    expect(kindOf("--version")).toBe("version");
    expect(kindOf("-h")).toBe("help");
    expect(kindOf("--help", "--name=x")).toBe("help");
  });

  test("a flag of etcd that is not supported yet is refused, and one without effect causes a warning", () => {
    expect(refused([], { ETCD_DISCOVERY: "a" }).message).toContain("--discovery");
    expect(refused(["--discovery=http://x/1"]).message).toMatch(
      /^--discovery is not supported yet .* use --discovery-endpoints and --discovery-token/,
    );
    expect(config(["--v2-deprecation=not-yet"]).warnings).toEqual([
      expect.stringContaining("etcd 3.6 and newer refuse"),
    ]);
    expect(config(["--logger=zap"]).warnings).toEqual(["--logger has no effect in Quorate and is ignored"]);
  });
});

/** The boolean flags that a member accepts. `key` is the setting that the flag changes. */
const boolFlags: readonly { flag: string; key?: keyof Config; fallback?: boolean }[] = [
  { flag: "client-cert-auth" },
  { flag: "peer-client-cert-auth" },
  { flag: "peer-skip-client-san-verification" },
  { flag: "auto-tls" },
  { flag: "peer-auto-tls" },
  { flag: "force-new-cluster", key: "forceNewCluster", fallback: false },
  { flag: "heal", key: "heal", fallback: false },
  { flag: "adopt-etcd", key: "adoptEtcd", fallback: false },
  { flag: "initial-election-tick-advance", key: "initialElectionTickAdvance", fallback: true },
  { flag: "pre-vote", key: "preVote", fallback: true },
  { flag: "strict-reconfig-check", key: "strictReconfigCheck", fallback: true },
  { flag: "auto-disarm-nospace", key: "autoDisarmNospace" },
  { flag: "auto-compaction-before-quota", key: "compactsBeforeQuota", fallback: false },
  { flag: "enable-pprof", key: "hasProfiles", fallback: false },
  { flag: "enable-grpc-gateway" },
  { flag: "unsafe-no-fsync", key: "unsafeNoFsync", fallback: false },
  { flag: "socket-reuse-address" },
  ...(canSharePorts() ? [{ flag: "socket-reuse-port", key: "sharesPorts", fallback: false } as const] : []),
  { flag: "discovery-insecure-transport" },
  { flag: "discovery-insecure-skip-tls-verify" },
  { flag: "memory-mlock" },
  { flag: "enable-distributed-tracing" },
];

describe.each(boolFlags)("boolean flag --$flag", ({ flag, key, fallback }) => {
  const settingOf = (...argv: string[]): unknown => key && config(argv)[key];

  test("without a value it is true, and the next word is the next flag", () => {
    for (const dashes of ["-", "--"]) {
      const read = config([`${dashes}${flag}`, "--data-dir=/x", `${dashes}${flag}`, "--name", "n"]);
      expect(read).toMatchObject({ dataDir: "/x", name: "n", ...(key && { [key]: true }) });
    }
  });

  test("the value after '=' has one of Go's spellings", () => {
    if (key !== undefined) expect(settingOf()).toBe(fallback);
    for (const yes of ["1", "t", "T", "true", "TRUE", "True"]) {
      expect(settingOf(`--${flag}=${yes}`)).toBe(key && true);
      expect(settingOf(`-${flag}=${yes}`)).toBe(key && true);
    }
    for (const no of ["0", "f", "F", "false", "FALSE", "False"]) {
      expect(settingOf(`--${flag}=${no}`)).toBe(key && false);
    }
    for (const wrong of ["", "yes", "tRUE", "2"]) {
      const { message, exitCode } = refused([`--${flag}=${wrong}`]);
      expect([message.split("\n")[0], exitCode]).toEqual([
        `invalid value "${wrong}" for flag -${flag}: not true or false`,
        2,
      ]);
    }
  });

  test("a value as the next word is refused", () => {
    expect(refused([`--${flag}`, "false", "--data-dir=/x"])).toMatchObject({
      message: `'false' is not a valid flag: to set --${flag}, write --${flag}=false`,
      exitCode: 1,
    });
    expect(refused([`--${flag}`, "stray"])).toMatchObject({ message: "'stray' is not a valid flag", exitCode: 1 });
    expect(refused([`--${flag}=true`, "false"])).toMatchObject({ message: "'false' is not a valid flag" });
  });

  test("the environment variable takes the same values", () => {
    const variable = `ETCD_${flag.toUpperCase().replaceAll("-", "_")}`;
    const parsed = config([], { [variable]: "T" });
    if (key !== undefined) expect(parsed[key]).toBe(true);
    expect(refused([], { [variable]: "maybe" }).message).toBe(
      `invalid value "maybe" for ${variable}: not true or false`,
    );
  });
});

describe("Go's rules for flags", () => {
  test("every flag of kind bool is in the table above", () => {
    // The rotation of logs also needs a file in --log-outputs, and is tested in logging.test.ts. Older versions of Node
    // do not support shared ports. The flags of the archive and --replica need other flags, and have their own tests.
    const others = ["enable-log-rotation", "socket-reuse-port", "archive-restore", "archive-read-only", "replica"];
    const tested = new Set([...boolFlags.map(({ flag }) => flag), ...others]);
    expect(flags.filter(({ name, kind }) => kind === "bool" && !tested.has(name))).toEqual([]);
  });

  test("flags that etcd itself ignores need no value", () => {
    for (const flag of ["force", "snapshot", "v", "peer-heartbeat-interval"]) {
      expect(config([`--${flag}`, "--name=n"]).name).toBe("n");
      expect(config([`--${flag}=100`, "--name=n"]).name).toBe("n");
      expect(refused([`--${flag}`, "100"]).message).toBe(
        `'100' is not a valid flag: to set --${flag}, write --${flag}=100`,
      );
    }
  });

  test("--socket-reuse-port may always be set to false, and needs a version of Node that supports it", () => {
    expect(config(["--socket-reuse-port=false", "--name=n"]).name).toBe("n");
    expect(config([], { ETCD_SOCKET_REUSE_PORT: "false" }).warnings).toEqual([]);
    if (canSharePorts()) return;
    expect(refused(["--socket-reuse-port", "--name=n"]).message).toContain("needs Node 22.12 or newer, and this is 2");
  });

  test("--version=false starts the member; help has no value", () => {
    expect(config(["--version=false", "--name=n"]).name).toBe("n");
    expect(refused(["--version=maybe"])).toMatchObject({ exitCode: 2 });
    expect(kindOf("-h=false")).toBe("help");
  });

  test("parsing ends at the first word that is not a flag", () => {
    for (const word of ["-", "x"]) expect(refused([word, "--bogus"]).message).toBe(`'${word}' is not a valid flag`);
    expect(refused(["--", "--name=n"]).message).toBe("'--name=n' is not a valid flag");
    expect(config(["--name", "--data-dir=/x", "--"])).toMatchObject({ name: "--data-dir=/x" });
    for (const word of ["---x", "--=x", "-=x"]) {
      expect(refused([word]).message).toBe(`bad flag syntax: ${word}`);
      expect(refused([word]).exitCode).toBe(2);
    }
  });
});

test("N-12: a quota of 0 is 2 GiB, a negative one is no limit, and more than 8 GiB causes a warning", () => {
  expect(config([])).toMatchObject({
    quotaBytes: 2_147_483_648,
    reportedQuotaBytes: 2_147_483_648,
    autoDisarmNospace: undefined,
  });
  expect(config(["--quota-backend-bytes", "-1"])).toMatchObject({ quotaBytes: undefined, reportedQuotaBytes: -1 });
  expect(config(["--quota-backend-bytes=16777216"])).toMatchObject({ quotaBytes: 16_777_216, warnings: [] });
  const large = config([`--quota-backend-bytes=${9 * 2 ** 30}`]);
  expect([large.quotaBytes, large.warnings.length]).toEqual([9_663_676_416, 1]);
  expect(refused(["--quota-backend-bytes=1G"]).exitCode).toBe(2);
  expect(refused(["--max-txn-ops=-1"]).exitCode).toBe(2);
});

test("C-6: automatic compaction: a number without unit counts hours or revisions, and 0 turns it off", () => {
  const of = (retention: string, mode = "periodic"): unknown =>
    config([`--auto-compaction-mode=${mode}`, `--auto-compaction-retention=${retention}`]).autoCompaction;
  expect(config([]).autoCompaction).toEqual({ mode: "off" });
  expect(of("2")).toEqual({ mode: "periodic", periodMs: 7_200_000 });
  expect(of("1h30m")).toEqual({ mode: "periodic", periodMs: 5_400_000 });
  expect(of("0s")).toEqual({ mode: "off" });
  expect(of("1000", "revision")).toEqual({ mode: "revision", revisions: 1_000 });
  expect(of("0", "revision")).toEqual({ mode: "off" });
  expect(() => of("1h", "revision")).toThrow("counts revisions");
  expect(() => of("1ms")).toThrow("at least");
  expect(() => of("1", "hourly")).toThrow("unsupported compaction mode hourly");
});

test("flags for membership changes", () => {
  expect(config([])).toMatchObject({ strictReconfigCheck: true, maxLearners: 1, initialClusterState: "new" });
  const flags = ["--strict-reconfig-check=false", "--max-learners=3", "--initial-cluster-state=existing"];
  expect(config(flags)).toMatchObject({ strictReconfigCheck: false, maxLearners: 3, initialClusterState: "existing" });
  expect(refused(["--initial-cluster-state=old"])).toMatchObject({ exitCode: 2 });
  expect(refused(["--max-learners=-1"])).toMatchObject({ exitCode: 2 });
});

test("G-6: the timeout of a request is 5 seconds and two election timeouts", () => {
  expect(requestTimeoutMs(config([]))).toBe(7_000);
  expect(requestTimeoutMs(config(["--election-timeout=2500"]))).toBe(10_000);
});

test("L-1: the minimum time-to-live is one and a half election timeouts in whole ticks, rounded up to a second", () => {
  expect(minLeaseTtlSeconds(config([]))).toBe(2);
  expect(minLeaseTtlSeconds(config(["--election-timeout=5000"]))).toBe(8);
  expect(minLeaseTtlSeconds(config(["--heartbeat-interval=300", "--election-timeout=2000"]))).toBe(3);
  expect(minLeaseTtlSeconds(config(["--heartbeat-interval=10", "--election-timeout=50"]))).toBe(1);
});

test("G-9, G-10: by default, a request may have 1.5 MiB, and the number of streams is not limited", () => {
  expect(config([])).toMatchObject({ maxRequestBytes: 1.5 * 1024 * 1024, maxConcurrentStreams: 2 ** 32 - 1 });
  expect(config(["--max-concurrent-streams=5"]).maxConcurrentStreams).toBe(5);
});

test("W-12: progress notifications are sent every ten minutes by default, and at most every 100 ms", () => {
  expect(config([]).progressNotifyMs).toBe(600_000);
  expect(config(["--watch-progress-notify-interval=3s"]).progressNotifyMs).toBe(3_000);
  expect(config(["--watch-progress-notify-interval=1ms"]).progressNotifyMs).toBe(100);
});

describe("the environment", () => {
  test("ETCD_ variables set flags, empty ones have no effect, and unknown ones cause a warning", () => {
    expect(config([], { ETCD_NAME: "e", ETCD_HEARTBEAT_INTERVAL: "50" })).toMatchObject({ name: "e", heartbeatMs: 50 });
    expect(config([], { ETCD_NAME: "" }).name).toBe("default");
    expect(config([], { ETCD_NAEM: "e" }).warnings).toEqual(["unrecognized environment variable ETCD_NAEM"]);
  });

  test("an error in a value names the variable and exits with 1", () => {
    expect(refused([], { ETCD_HEARTBEAT_INTERVAL: "x" })).toMatchObject({
      message: 'invalid value "x" for ETCD_HEARTBEAT_INTERVAL: not a whole number',
      exitCode: 1,
    });
  });

  test("a flag that is set on the command line and in the environment is an error", () => {
    expect(refused(["--name=f"], { ETCD_NAME: "e" }).message).toBe(
      'conflicting environment variable "ETCD_NAME" is shadowed by corresponding command-line flag "--name" ' +
        "(either unset environment variable or disable flag)",
    );
  });
});

describe("former names of flags", () => {
  test("work as flag, variable and key", () => {
    const file = "experimental-watch-progress-notify-interval: 1000000000\n";
    expect(config(["--experimental-watch-progress-notify-interval=1s"])).toMatchObject({ progressNotifyMs: 1_000 });
    expect(config([], { ETCD_EXPERIMENTAL_CORRUPT_CHECK_TIME: "1s" })).toMatchObject({ corruptCheckMs: 1_000 });
    expect(config(["--config-file=x"], {}, file)).toMatchObject({ progressNotifyMs: 1_000, warnings: [] });
  });

  test("cannot be set together with the present ones", () => {
    const both = ["--experimental-corrupt-check-time=1s", "--corrupt-check-time=1s"];
    expect(refused(both).message).toMatch(/^cannot set .* at the same time: use --corrupt-check-time$/);
    const gates = ["--experimental-initial-corrupt-check", "--feature-gates=InitialCorruptCheck=true"];
    expect(refused(gates).message).toContain("and the feature gate InitialCorruptCheck at the same time");
  });

  test("can be those of feature gates", () => {
    const old = ["--experimental-initial-corrupt-check=true", "--experimental-compact-hash-check-enabled=false"];
    expect(config(old)).toMatchObject({ initialCorruptCheck: true, compactHashCheckMs: 0, warnings: [] });
    expect(config(["--feature-gates=AllBeta=true,AllAlpha=false"])).toMatchObject({ initialCorruptCheck: false });
    expect(config(["--feature-gates=LeaseCheckpoint=false,AllAlpha=true"])).toMatchObject({
      initialCorruptCheck: true,
      leaseCheckpoints: "off",
    });
    expect(refused(["--feature-gates=Unknown=true"]).message).toContain("unrecognized feature gate: Unknown");
  });

  test("can set the address of connections to other members: the first that is advertised and usable", () => {
    const urls = (...hosts: string[]): string[] => [
      "--feature-gates=SetMemberLocalAddr=true",
      "--name=a",
      `--initial-advertise-peer-urls=${hosts.map((host) => `http://${host}:2380`).join()}`,
      `--initial-cluster=${hosts.map((host) => `a=http://${host}:2380`).join()}`,
    ];
    expect(config(urls("member.example", "127.0.0.1", "10.0.0.5", "10.0.0.6"))).toMatchObject({
      ownAddress: "10.0.0.5",
      warnings: [],
    });
    expect(config(urls("[::1]", "[fd00::7]"))).toMatchObject({ ownAddress: "fd00::7" });
    const without = config(urls("member.example", "127.0.0.1"));
    expect(without.ownAddress).toBeUndefined();
    expect(without.warnings.join()).toContain("SetMemberLocalAddr has no effect");
    expect(config([]).ownAddress).toBeUndefined();
  });

  test("are in the messages", () => {
    expect(refused(["--experimental-corrupt-check-time=x"]).message).toMatch(
      /^invalid value "x" for flag -experimental-corrupt-check-time: not a duration/,
    );
  });
});

test("a listen URL that is there twice counts as one", () => {
  const url = "http://127.0.0.1:1";
  expect(config([`--listen-peer-urls=${url},${url}`]).listenPeerUrls).toEqual([url]);
});

describe("the configuration file", () => {
  const file = "name: f\nheartbeat-interval: 20\ncompaction-sleep-interval: 5000000\nunknown-key: 1\n";
  test("all other flags and variables are ignored, and a number for a duration counts nanoseconds", () => {
    const read = config(["--config-file=x.yml", "--name=other"], { ETCD_NAME: "third" }, file);
    expect(read).toMatchObject({ name: "f", heartbeatMs: 20, compactionPauseMs: 5 });
    expect(read.warnings).toEqual([
      "ignored because --config-file x.yml replaces all other settings: --name, ETCD_NAME",
      "unknown key unknown-key in x.yml is ignored",
    ]);
  });
  test.each(["\n", "\r\n", "\r"])("lines may end with %j", (end) => {
    const text = ["# comment", "name: f", "heartbeat-interval: 20", ""].join(end);
    expect(config(["--config-file=x"], {}, text)).toMatchObject({ name: "f", heartbeatMs: 20, warnings: [] });
  });
  test("a missing or invalid file exits with 1", () => {
    expect(refused(["--config-file=x.yml"])).toMatchObject({ exitCode: 1 });
    expect(() => config(["--config-file=x"], {}, "- a\n- b\n")).toThrow(/must hold a map/);
  });
});

describe("validation", () => {
  test("the election timeout is at least five heartbeats", () => {
    expect(refused(["--heartbeat-interval=300"]).message).toMatch(/at least as 5 times/);
    expect(refused(["--election-timeout=50001"]).message).toMatch(/from 1 to 50000/);
  });
  test("--listen-client-urls requires --advertise-client-urls", () => {
    expect(refused(["--listen-client-urls=http://127.0.0.1:1"]).message).toContain(
      "--advertise-client-urls is required",
    );
  });
  test("an address can be a Unix socket, with a path or in etcd's form", () => {
    const urls = ["unix:///run/quorate.sock", "unix://localhost:123450"];
    expect(config([`--listen-peer-urls=${urls}`, `--initial-advertise-peer-urls=${urls}`])).toMatchObject({
      listenPeerUrls: urls,
      initialCluster: [{ name: "default", urls }],
    });
  });

  test.each(["481516234299", "etcd.1"])("%s is a host name", (host) => {
    const url = `http://${host}:2380`;
    const flags = [`--initial-advertise-peer-urls=${url}`, `--initial-cluster=default=${url}`];
    expect(config([...flags, "--feature-gates=SetMemberLocalAddr=true"]).advertisePeerUrls).toEqual([url]);
  });

  test("a listen URL has an IP address and a port", () => {
    expect(refused(["--listen-peer-urls=http://example.com:1"]).message).toContain("expected IP in URL for binding");
    expect(refused(["--listen-peer-urls=http://127.0.0.1"]).message).toContain("host:port");
    expect(refused(["--listen-peer-urls=nonsense"]).message).toContain("not a URL such as");
    expect(refused(["--listen-peer-urls=nonsense"]).exitCode).toBe(2);
    expect(refused(["--listen-peer-urls=http://127.0.0.1:99999"]).message).toContain("99999 is no port number");
    expect(config(["--listen-peer-urls=http://[::1]:1"]).listenPeerUrls).toEqual(["http://[::1]:1"]);
  });
  test("--initial-cluster contains this member with its own URLs, and no URL twice", () => {
    const urls = "--initial-advertise-peer-urls=http://127.0.0.1:1";
    expect(() => checkInitialCluster(config([urls]))).not.toThrow();
    expect(() => checkInitialCluster(config([urls, "--initial-cluster=b=http://127.0.0.1:1"]))).toThrow(
      /couldn't find local name "default"/,
    );
    expect(() => checkInitialCluster(config([urls, "--initial-cluster=default=http://127.0.0.1:2"]))).toThrow(
      /missing from --initial-advertise-peer-urls/,
    );
    const twice = "--initial-cluster=default=http://127.0.0.1:1,b=http://127.0.0.1:1";
    expect(() => checkInitialCluster(config([urls, twice]))).toThrow(/same peer URL twice/);
    expect(refused(["--initial-cluster=broken"]).message).toContain("not of the form name=http://host:port");
  });

  test("can have empty items, which scripts leave behind", () => {
    const all = "a=http://127.0.0.1:1,b=http://127.0.0.1:2";
    const { initialCluster } = config([`--initial-cluster=${all}`]);
    for (const value of [`${all},`, `,${all}`, all.replace(",", ",,")]) {
      expect(config([`--initial-cluster=${value}`]).initialCluster).toEqual(initialCluster);
    }
    expect(refused(["--initial-cluster=,"]).message).toContain("names no member");
  });

  test("the client URLs of a member are sorted, as in etcd", () => {
    const urls = "http://localhost:1,http://127.0.0.1:1";
    expect(config([`--advertise-client-urls=${urls}`]).advertiseClientUrls).toEqual([
      "http://127.0.0.1:1",
      "http://localhost:1",
    ]);
  });
});
