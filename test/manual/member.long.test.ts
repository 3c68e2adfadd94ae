/** The commands of the manual that need a member with settings of its own. */
import { describe, expect, test } from "vitest";
import { block, commandsOf, testThatBlocksRan } from "./blocks.ts";
import { Terminal } from "./terminal.ts";

const CERTIFICATES = "quorate certs m1=127.0.0.1 --client root";

// The other tests run while the profiles are recorded.
describe.concurrent("one member", { timeout: 300_000 }, () => {
  test("profiles", async () => {
    await using terminal = await Terminal.open();
    await terminal.serve("bin/quorate --enable-pprof");
    await terminal.type(block("/debug/pprof/profile"));
    expect(JSON.parse(terminal.read("quorate.cpuprofile")).samples.length).toBeGreaterThan(0);
    expect(JSON.parse(terminal.read("quorate.heapprofile")).head.callFrame.functionName).toBe("(root)");
  });

  test("flags, variables and a file start the same member; its heap can be raised", async () => {
    await using terminal = await Terminal.open();
    // Only the first member, with its first client address.
    terminal.write("/etc/quorate.token", "the-token-of-this-test");
    terminal.write("/etc/quorate.yaml", block("join-token-file: /etc/quorate.token", "yaml").replaceAll(/,.*/g, ""));
    for (const [i, command] of commandsOf(block("ETCD_NAME=quorate1")).entries()) {
      const member = await terminal.serve(command);
      expect(await terminal.type("etcdctl member list")).toContain("started, quorate1,");
      expect((await terminal.cluster.client(member).put("starts", "")).header?.revision).toBe(i + 2);
      await member.kill("SIGTERM");
    }
    await terminal.serve(block("--max-old-space-size=4096"));
    const metrics = await terminal.type("curl http://127.0.0.1:2379/metrics");
    expect(Number(/^quorate_heap_limit_bytes (.*)/m.exec(metrics)?.[1]) / 2 ** 30).toBeCloseTo(4, 0);
  });

  test("the command line, also under the names of etcd's tools", async () => {
    await using terminal = await Terminal.open();
    await terminal.serve("bin/quorate");
    expect(await terminal.type(block("quorate help lease grant"))).toMatch(/^OK\n\{"header":.*lease grant/s);
    await terminal.type(block("~/bin/etcdctl"));
    expect(await terminal.type("~/bin/etcdctl get greeting")).toBe("greeting\nhello\n");
    await terminal.type("~/bin/etcdctl snapshot save backup.db");
    expect(await terminal.type("~/bin/etcdutl snapshot status backup.db -w json")).toContain('"revision":2');
  });

  test("a registry lets three new members find each other", async () => {
    await using terminal = await Terminal.open();
    await terminal.serve("bin/quorate");
    await terminal.type(block("/_config/size 3"));
    const starts = [2, 3, 1].map((prefix, i) => {
      const [client, peer] = [2379, 2380].map((port) => `http://127.0.0.1:${prefix}${port}`);
      const words = [
        `bin/quorate --name m${i} --discovery-endpoints http://127.0.0.1:2379 --discovery-token my-cluster`,
        `--listen-client-urls ${client} --advertise-client-urls ${client}`,
        `--listen-peer-urls ${peer} --initial-advertise-peer-urls ${peer}`,
      ];
      return terminal.serve(words.join(" "), i + 1);
    });
    await Promise.all(starts);
    const list = await terminal.type("quorate member list --endpoints 127.0.0.1:22379");
    expect(list.match(/ started, m\d/g)).toHaveLength(3);
  });

  test("TLS, users, and the emergency access", async () => {
    await using terminal = await Terminal.open();
    await terminal.type(CERTIFICATES);
    const [start = "", health = ""] = commandsOf(block("--cert-file certs/m1"));
    let member = await terminal.serve(start);
    expect(await terminal.type(health)).toMatch(/^\{"health":"true"/);
    await expect(terminal.type("curl --http1.1 --cacert certs/ca.crt https://127.0.0.1:2379/health")).rejects.toThrow(
      /curl: \((35|5\d)\)/,
    );
    await member.kill("SIGTERM");

    member = await terminal.serve("bin/quorate");
    await terminal.typeWithPassword(block("etcdctl user add root"), "secret");
    await terminal.type("export ETCDCTL_USER=root:secret");
    await terminal.typeWithPassword(block("etcdctl role add app"), "secret");
    await terminal.type("export -n ETCDCTL_USER");
    expect(await terminal.type("etcdctl --user app:secret put /app/a 1")).toBe("OK\n");
    await expect(terminal.type("etcdctl --user app:secret put /other 1")).rejects.toThrow("permission denied");
    await expect(terminal.type("etcdctl get /app/a")).rejects.toThrow("user name is empty");
    await member.kill("SIGTERM");

    await terminal.serve(`${start} --client-cert-auth`);
    const status = block("tls.key endpoint status");
    expect(await terminal.type(status)).toMatch(/^127.*, true, /);
    expect(await terminal.type(status.replace("endpoint status", "auth disable"))).toBe("Authentication Disabled\n");
  });

  test("variables choose the cluster, the user and the CA", async () => {
    await using terminal = await Terminal.open();
    await terminal.type(CERTIFICATES);
    const [start = ""] = commandsOf(block("--cert-file certs/m1"));
    await terminal.serve(start.replace(/ --trusted-ca-file.*/, ""));
    for (const user of ["root", "ann"]) {
      await terminal.type(`etcdctl --cacert certs/ca.crt user add ${user}:secret`);
      await terminal.type(`etcdctl --cacert certs/ca.crt user grant-role ${user} root`);
    }
    await terminal.type("etcdctl --cacert certs/ca.crt auth enable");
    await terminal.type(block("export ETCDCTL_USER=ann:secret"));
    expect(await terminal.type("quorate put k v")).toBe("OK\n");
  });

  test("a certificate that the member makes", async () => {
    await using terminal = await Terminal.open();
    const [start = "", put = ""] = commandsOf(block("--auto-tls"));
    await terminal.serve(start);
    expect(await terminal.type(put)).toBe("OK\n");
  });
});

testThatBlocksRan(import.meta.url);
