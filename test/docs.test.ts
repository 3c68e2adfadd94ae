import { execFileSync } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { describe, expect, test } from "vitest";
import { parseConfig } from "../src/config/config.ts";
import { anchorsOf } from "./support/anchors.ts";
import { root } from "./support/cluster.ts";
import { blockOf, blocks, PAGES } from "./support/readme-session.ts";

/** The first line of each block of commands in the manual, and the test that runs these commands. */
const BLOCKS: Readonly<Record<string, string>> = {
  "npm start": "test/e2e/readme.long.test.ts",
  "npm test": "test/e2e/readme.long.test.ts",
  "export ETCDCTL_ENDPOINTS=127.0.0.1:2379,127.0.0.1:22379,127.0.0.1:32379": "test/e2e/readme.long.test.ts",
  "npm ci && npm run build": "test/e2e/readme.long.test.ts",
  "curl http://127.0.0.1:2379/readyz": "test/e2e/readme.long.test.ts",
  "npm run release": "scripts/test/test-release.sh",
  "sudo apt install ./release/quorate_*.deb": "test/release/package.test.ts",
  "sudo dpkg --force-confold --install release/quorate_*.deb": "test/release/package.test.ts",
  "cd release && sha256sum --check quorate-*.tar.gz.sha256": "test/release/archive.test.ts",
  "sudo install release/quorate /usr/local/bin/quorate": "test/release/archive.test.ts",
  "docker compose up": "test/docker/chaos.test.ts",
  "docker compose rm --stop --force quorate2": "test/docker/chaos.test.ts",
  "scripts/base-image.sh": "test/docker/chaos.test.ts",
  // These tests use other ports, files and flags.
  'openssl req -x509 -newkey rsa:2048 -nodes -days 3650 -subj "/CN=quorate CA" -keyout ca.key -out ca.crt':
    "test/support/certificates.ts",
  "openssl req -x509 -newkey rsa:2048 -nodes -days 365 -subj /CN=client -CA ca.crt -CAkey ca.key \\":
    "test/support/certificates.ts",
  "bin/quorate --listen-client-urls https://127.0.0.1:2379 --advertise-client-urls https://127.0.0.1:2379 \\":
    "test/e2e/tls.test.ts",
  "bin/quorate --listen-client-urls https://127.0.0.1:2379 --advertise-client-urls https://127.0.0.1:2379 --auto-tls":
    "test/e2e/auto-tls.test.ts",
  "ETCDCTL_ENDPOINTS=https://127.0.0.1:2379 etcdctl --cacert ca.crt --cert client.crt --key client.key put k v":
    "test/e2e/tls.test.ts",
  "openssl req -x509 -newkey rsa:2048 -nodes -days 365 -subj /CN=root -CA ca.crt -CAkey ca.key \\":
    "test/support/certificates.ts",
  "ETCDCTL_ENDPOINTS=https://127.0.0.1:2379 etcdctl --cacert ca.crt --cert root.crt --key root.key endpoint status":
    "test/e2e/no-majority.long.test.ts",
  "bin/quorate --adopt-etcd --name infra1 --data-dir /var/lib/etcd \\": "test/e2e/adoption.long.test.ts",
  "etcdutl snapshot restore backup.db --data-dir copy": "test/e2e/restored-growth.long.test.ts",
  "etcdctl endpoint health --cluster": "test/e2e/adoption.long.test.ts",
  "bin/quorate adopt --back data/quorate1": "test/e2e/returned-members.long.test.ts",
  "etcdctl put /_etcd/registry/my-cluster/_config/size 3": "test/e2e/discovery.long.test.ts",
  'curl http://127.0.0.1:2379/v3/kv/put --data \'{"key": "Zm9v", "value": "YmFy"}\'': "test/e2e/gateway.test.ts",
  "curl -o quorate.cpuprofile 'http://127.0.0.1:2379/debug/pprof/profile?seconds=30'": "test/e2e/metrics.test.ts",
  "etcdctl user add root": "test/e2e/users.test.ts",
  "etcdctl role add app": "test/e2e/users.test.ts",
  "etcdctl auth enable": "test/e2e/users.test.ts",
  "etcdctl member add quorate4 --peer-urls=http://127.0.0.1:12380": "test/e2e/membership.long.test.ts",
  "bin/quorate --name quorate4 --data-dir data/quorate4 --initial-cluster-state existing \\":
    "test/e2e/membership.long.test.ts",
  "etcdctl member remove $(etcdctl member list | awk -F', ' '$3 == \"quorate4\" { print $1 }')":
    "test/e2e/membership.long.test.ts",
  "etcdctl member remove $(etcdctl member list | awk -F', ' '$3 == \"quorate1\" { print $1 }')":
    "test/e2e/disaster.long.test.ts",
  "etcdctl del --prefix /old/": "test/e2e/maintenance.long.test.ts",
  "etcdctl compaction $(etcdctl endpoint status --write-out=json | jq '.[0].Status.header.revision')":
    "test/e2e/maintenance.long.test.ts",
  "curl http://127.0.0.1:2379/version": "test/e2e/versions.long.test.ts",
  "etcdctl downgrade enable 3.5": "test/e2e/versions.long.test.ts",
  "etcdctl alarm disarm": "test/e2e/maintenance.long.test.ts",
  "NODE_OPTIONS=--max-old-space-size=4096 bin/quorate --config-file /etc/quorate.yaml": "test/e2e/memory.long.test.ts",
  "ETCDCTL_ENDPOINTS=127.0.0.1:2379 etcdctl snapshot save backup.db": "test/e2e/backup.long.test.ts",
  "bin/quorate backup rescued --endpoints 10.0.0.1:2379,10.0.0.2:2379,10.0.0.3:2379": "test/e2e/lost-directory.test.ts",
  "bin/quorate backup /var/backups/quorate --keep 14": "test/e2e/backup-command.test.ts",
  "bin/quorate restore backup.db --data-dir data/new1 --name new1 \\": "test/e2e/backup.long.test.ts",
  "bin/quorate import /var/lib/etcd --data-dir data/new1 --name new1 \\": "test/e2e/backup.long.test.ts",
  "bin/quorate heal --config-file /etc/quorate.yaml": "test/e2e/healing.test.ts",
  "bin/quorate rebuild --data-dir data/quorate1 --endpoints http://127.0.0.1:22379,http://127.0.0.1:32379":
    "test/e2e/disaster.long.test.ts",
  "cp -a data/quorate1 data/quorate1.copy": "test/e2e/disaster.long.test.ts",
  "bin/quorate inspect data/quorate1 data/quorate2": "test/e2e/disaster.long.test.ts",
  "curl --fail http://127.0.0.1:2379/readyz": "test/e2e/readme.long.test.ts",
  "bin/quorate --name=quorate1 --data-dir=/var/lib/quorate --pre-vote=false": "test/config/config.test.ts",
};

describe("the manual", () => {
  test("has no block of commands without a test", () => {
    const commands = blocks().filter(({ language }) => language === "sh");
    const firstLines = new Set(commands.map(({ text }) => text.slice(0, text.indexOf("\n"))));
    expect([...firstLines].sort()).toEqual(Object.keys(BLOCKS).sort());
    expect(Object.values(BLOCKS).filter((file) => !existsSync(join(root, file)))).toEqual([]);
  });

  test("has a valid configuration file", () => {
    const parsed = parseConfig(["--config-file=quorate.yaml"], {}, () => blockOf("config"));
    expect(parsed).toMatchObject({ kind: "run", config: { name: "quorate1", warnings: [] } });
  });

  test("names only commands that exist", () => {
    const { scripts } = JSON.parse(readFileSync(join(root, "package.json"), "utf8")) as { scripts: object };
    for (const page of PAGES) {
      const text = readFileSync(join(root, page), "utf8");
      const named = [...text.matchAll(/\bnpm run ([\w:-]+)/g)].map(([, name]) => name as string);
      expect(
        named.filter((name) => !(name in scripts)),
        page,
      ).toEqual([]);
      const files = [...text.matchAll(/\bscripts\/[\w-]+\.\w+/g)].map(([file]) => file);
      expect(
        files.filter((file) => !existsSync(join(root, file))),
        page,
      ).toEqual([]);
    }
  });
});

test("links between Markdown pages lead to a file and a heading that exist", () => {
  const pages = execFileSync("git", ["ls-files", "*.md"], { cwd: root, encoding: "utf8" }).trim().split("\n");
  const broken = pages.flatMap((page) => {
    const text = readFileSync(join(root, page), "utf8");
    return [...text.matchAll(/\]\((?!https?:)([^)#\s]*)(?:#([^)\s]+))?\)/g)].flatMap(([link, path = "", anchor]) => {
      const target = path === "" ? page : join(dirname(page), path);
      if (!existsSync(join(root, target))) return [`${page}: ${link}`];
      if (anchor === undefined || anchorsOf(readFileSync(join(root, target), "utf8")).has(anchor)) return [];
      return [`${page}: ${link}`];
    });
  });
  expect(broken).toEqual([]);
});

test("each alert names a section of the manual", () => {
  const [, ...alerts] = readFileSync(join(root, "monitoring/alerts.yml"), "utf8").split("- alert: ");
  for (const alert of alerts) {
    const [, link = "none"] = /runbook_url: docs\/(.+)/.exec(alert) ?? [];
    for (const choice of link.split(/\{\{.*?\}\}/).filter(Boolean)) {
      const [page = "", anchor] = choice.split("#");
      expect(anchorsOf(readFileSync(join(root, "docs", page), "utf8")), alert).toContain(anchor);
    }
  }
});

test("files and folders named in Markdown pages exist", () => {
  const pages = execFileSync("git", ["ls-files", "*.md"], { cwd: root, encoding: "utf8" }).trim().split("\n");
  const missing = pages.flatMap((page) => {
    const named = readFileSync(join(root, page), "utf8").matchAll(
      /`((?:bench|bin|docs|proto|raft|scripts|src|storage|test)\/[\w./-]*)`/g,
    );
    return [...named].flatMap(([, path = ""]) => (existsSync(join(root, path)) ? [] : [`${page}: ${path}`]));
  });
  expect(missing).toEqual([]);
});

test("each trace of the architecture passes at most eight files, each once, and names code that is there", () => {
  const page = readFileSync(join(root, "docs/architecture.md"), "utf8");
  const [, traces = ""] = /^## Traces\n([\s\S]*?)^## /m.exec(page) ?? [];
  const sections = traces.split(/^### /m).slice(1);
  expect(sections).toHaveLength(5);
  for (const section of sections) {
    const steps = [...section.matchAll(/^(\d+)\. `([^`]+)` ((?:`[^`]+`(?:, )?)+):/gm)];
    const files = steps.map(([, , file = ""]) => file);
    expect(steps.map(([, number]) => Number(number))).toEqual(section.match(/^\d+(?=\. )/gm)?.map(Number));
    expect(files.length, section).toBeLessThanOrEqual(8);
    expect(new Set(files).size, section).toBe(files.length);
    for (const [, , file = "", names = ""] of steps) {
      const code = readFileSync(join(root, file), "utf8");
      for (const name of names.match(/#?\w+/g) ?? []) expect(code, `${file}: ${name}`).toMatch(definitionOf(name));
    }
  }
});

/** A class, function, constant, method or property of this name. */
function definitionOf(name: string): RegExp {
  return new RegExp(`(?:class|function|const) ${name}\\b|^  (?:async |readonly )?${name}(?: =|\\(|: \\{)`, "m");
}
