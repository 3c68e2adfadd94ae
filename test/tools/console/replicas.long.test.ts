import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { startMember } from "../../../src/embed/member.ts";
import { joinCluster, peerUrlOf, readiness } from "../../e2e/membership/join-cluster.ts";
import { launchChromium } from "../../support/chromium.ts";
import { type Place, quorate } from "../../support/cluster.ts";
import { patient, run } from "../../support/etcdctl.ts";
import { doctor, finds, kindsOf } from "../doctor/visit.ts";
import { axe, picture } from "./harness.ts";
import { PATIENT } from "./pages.ts";
import { startConsole } from "./running-console.ts";

async function expectMemberList(endpoint: string): Promise<void> {
  const running = await startConsole([`--endpoints=${endpoint}`]);
  onTestFinished(running.stop);
  const browser = await launchChromium();
  onTestFinished(() => browser.close());
  const page = await browser.newPage({ viewport: { width: 1200, height: 760 } });
  await page.goto(`${running.url}#/cluster`);
  const row = page.locator(".members tr", { hasText: "standby" });
  await expect.poll(() => row.innerText(), PATIENT).toMatch(/replica\s+priority 7\s.*up to \d+ s/s);
  await expect.poll(() => row.getByRole("button").allInnerTexts(), PATIENT).toEqual(["Remove…"]);
  await axe(page);
  await picture(page, "replicas");
  await page.close();
}

test("the tools follow an embedded replica until it has superseded the voters", { timeout: 500_000 }, async () => {
  const { cluster, places, joinFlags, start } = await joinCluster();
  const slow = "--election-timeout=2000";
  const voters = [start(1, [slow, "--leader-priority=2"]), start(2, [slow]), start(3, [slow])] as const;
  const [first, second] = voters;
  await cluster.ready([...voters]);
  const place = places[3] as Place;
  const [url, peerUrl] = [`http://127.0.0.1:${place.client}`, peerUrlOf(place)];
  const replica = await startMember({
    name: "standby",
    dataDir: join(cluster.directory, "standby"),
    listenClientUrls: url,
    advertiseClientUrls: url,
    listenPeerUrls: peerUrl,
    initialAdvertisePeerUrls: peerUrl,
    join: places.slice(0, 3).map(peerUrlOf).join(),
    joinTokenFile: join(cluster.directory, "token"),
    replica: true,
    leaderPriority: 7,
  });
  onTestFinished(replica.stop);
  const command = (...words: string[]) =>
    run(quorate, [...words, `--endpoints=${cluster.endpoints},${url}`, ...patient]);

  expect((await command("member", "list")).stdout).toContain(`standby, ${peerUrl}, ${url}, true, true\n`);
  await expect.poll(async () => (await command("top")).stdout, PATIENT).toContain(" replica ");
  await expect.poll(async () => (await command("move-leader", "m1")).stderr, PATIENT).toBe("");
  await expect.poll(async () => kindsOf(await doctor([url])), PATIENT).toEqual([]);
  await expect.poll(async () => (await command("move-leader", "m2")).stderr, PATIENT).toContain("than m1. This move");
  await expect.poll(async () => (await command("doctor")).stdout, PATIENT).toMatch(/replica +7 +up to \d+ s +healthy/);
  await expectMemberList(url);

  await Promise.all(voters.map((voter) => voter.kill()));
  expect((await run(quorate, ["inspect", second.dataDir])).stdout).toContain(`standby ${peerUrl} replica`);
  expect((await finds("no-majority", [url])).stepIfLost?.run).toEqual({
    machine: "standby",
    command: "force-new-cluster",
  });
  await expect.poll(async () => (await command("doctor")).stdout, PATIENT).toMatch(/ replica .* has no leader\n/);
  const promotion = ["force-new-cluster", "--confirm-lost", ...joinFlags, `--initial-advertise-peer-urls=${peerUrl}`];
  expect(await run(quorate, promotion)).toMatchObject({ code: 0 });
  first.start();
  await readiness(first, /continued without/);
  expect(await finds("member-superseded", [first.endpoint, url])).toMatchObject({ severity: "warning" });
  await replica.stop();
  expect(await finds("member-superseded", [first.endpoint])).toMatchObject({ severity: "critical" });
});
