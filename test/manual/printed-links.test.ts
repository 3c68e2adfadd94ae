/** The links into the manual that programs, alert rules and the chart print. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { anchorsOf } from "../../scripts/manual/links.ts";
import { root } from "../support/cluster.ts";
import { projectFiles } from "../support/project-files.ts";

/** The pages and anchors that 0.8.0 prints. Its members run beside this version during an upgrade. */
const RELEASED = {
  "backup.md": [
    "back-up-to-a-snapshot-file",
    "if-a-verification-fails",
    "if-the-archive-cannot-be-used",
    "if-the-archive-lags",
    "if-two-clusters-have-written-to-one-archive",
    "save-the-data-of-a-deleted-directory",
    "verification-pruning-and-their-cost",
  ],
  "capacity.md": [
    "compact-the-history",
    "connections",
    "disk-quota-and-the-alarm-nospace",
    "hardware-requirements-and-sizing",
    "memory",
  ],
  "change.md": ["add-a-member-by-hand", "add-replace-and-move-members", "remove-a-member", "upgrade"],
  "commands.md": [],
  "compatibility.md": [],
  "design.md": [],
  "disaster-recovery.md": ["choose-a-timeline", "disaster-recovery", "heal-a-member"],
  "faults.md": [],
  "findings.md": [],
  "flags.md": [],
  "from-etcd.md": ["replace-etcd-in-place"],
  "kubernetes.md": ["after-kubectl-scale"],
  "limits.md": ["a-full-disk"],
  "monitor.md": [
    "ask-the-doctor",
    "before-a-restart",
    "find-a-greedy-client",
    "logs",
    "profiles",
    "settings-that-must-agree",
    "states-of-a-member",
    "the-state-of-the-archive",
  ],
  "rare-cases.md": [],
  "repair.md": [
    "a-slow-or-partitioned-member",
    "a-virtual-machine-or-disk-that-was-rolled-back-or-cloned",
    "alarm-corrupt",
    "choose-between-stores-that-differ",
    "find-out-why-there-is-no-leader",
    "how-a-member-heals-damaged-data",
    "repair-a-cluster",
  ],
  "run.md": [
    "run-a-cluster-on-several-machines",
    "share-a-machine-with-other-programs",
    "stop-a-member",
    "what-a-member-does-at-its-start",
  ],
  "secure.md": [
    "enable-authentication-users-and-roles",
    "enable-tls-between-members",
    "enable-tls-for-clients",
    "find-who-changed-a-key-in-the-audit-log",
    "renew-certificates",
    "settings-that-do-not-protect",
  ],
  "sites.md": [
    "move-to-the-other-site",
    "preferred-leaders",
    "replicas",
    "the-same-files-at-both-sites",
    "when-the-old-site-returns",
  ],
  "troubleshooting.md": ["heartbeats-arrive-but-writes-time-out"],
};

const read = (file: string): string => readFileSync(join(root, file), "utf8");

test.each(Object.entries(RELEASED))("%s has the anchors that the last release prints", (page, anchors) => {
  expect([...anchorsOf(read(`docs/${page}`))]).toEqual(expect.arrayContaining(anchors));
});

test("each page, anchor and title that this version names exists", () => {
  const files = projectFiles(/^(src|bin|packaging|systemd|monitoring|scripts\/cluster)\/.*(?<!\.md)$/);
  const source = files.map(read).join("\n");
  const links = [...source.matchAll(/(?:docs\/|["`](?=[a-z-]+\.md#))([a-z-]+\.md)(?:#([\w-]+))?/g)];
  expect(links.length).toBeGreaterThan(100);
  for (const [, page, anchor = ""] of links) expect(["", ...anchorsOf(read(`docs/${page}`))], page).toContain(anchor);

  const titles = [...source.matchAll(/"([A-Z][\w ]+)\\?" in (docs\/[a-z-]+\.md)/g)];
  expect(titles).not.toEqual([]);
  for (const [, title, page = ""] of titles) expect(read(page)).toContain(`# ${title}\n`);
});
