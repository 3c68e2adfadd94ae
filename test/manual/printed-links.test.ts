/** The links into the manual that programs, alert rules and the chart print. Old releases keep printing theirs. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { anchorsOf, FORMER_ANCHOR } from "../../scripts/manual/links.ts";
import { root } from "../support/cluster.ts";
import { projectFiles } from "../support/project-files.ts";

/** The pages and anchors that the releases up to 0.6.0 print. Add those of each new release. */
const RELEASED = {
  "backup.md": [
    "back-up",
    "if-a-verification-fails",
    "if-the-archive-cannot-be-used",
    "if-the-archive-lags",
    "if-two-clusters-have-written-to-one-archive",
    "save-the-data-of-a-deleted-directory",
    "verification-pruning-and-their-cost",
  ],
  "capacity.md": ["compact-the-history", "connections", "disk-quota", "memory", "sizing"],
  "change.md": ["add-a-member", "grow-and-shrink", "upgrade"],
  "compatibility.md": [],
  "flags.md": [],
  "from-etcd.md": ["replace-etcd-in-place"],
  "kubernetes.md": ["after-kubectl-scale"],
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
  "repair.md": [
    "a-disk-that-was-set-back-or-cloned",
    "a-member-that-is-only-half-alive",
    "alarm-corrupt",
    "choose-a-history",
    "choose-between-stores-that-differ",
    "find-out-why-there-is-no-leader",
    "heal-a-member",
    "repair-a-cluster",
  ],
  "run.md": [
    "run-a-cluster-on-several-machines",
    "share-a-machine-with-other-programs",
    "stop-a-member",
    "what-a-member-does-at-its-start",
  ],
  "secure.md": [
    "allow-only-certain-users",
    "find-who-changed-a-key",
    "renew-certificates",
    "serve-clients-over-tls",
    "settings-that-do-not-protect",
    "use-tls-between-members",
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

test.each(Object.entries(RELEASED))("%s has the anchors that releases print", (page, anchors) => {
  const markdown = read(`docs/${page}`);
  const former = Array.from(markdown.matchAll(FORMER_ANCHOR), ([, anchor]) => anchor);
  expect([...anchorsOf(markdown), ...former]).toEqual(expect.arrayContaining(anchors));
});

test.each([
  ["repair.md", "Continue after the loss of a majority"],
  ["repair.md", "## Continue before an entry"],
  ["sites.md", "## After the loss of a site"],
  ["troubleshooting.md", "](findings.md)"],
  ["from-etcd.md", "## etcd 3.4"],
  ["compatibility.md", "## Metrics that are missing"],
])("%s has '%s', for which releases name that page", (page, text) => {
  expect(read(`docs/${page}`)).toContain(text);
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
