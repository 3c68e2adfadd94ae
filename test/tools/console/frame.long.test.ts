import type { Page } from "playwright-core";
import { expect, test } from "vitest";
import { freePort } from "../../support/ports.ts";
import { axe, describeConsole, PHONE, picture } from "./harness.ts";
import { LossyRelay } from "./lossy-relay.ts";
import { eventually, press, shows, textsIn } from "./pages.ts";
import { addUsers } from "./servers.ts";

const summary = (page: Page, text: string | RegExp): Promise<void> =>
  page.getByRole("heading", { level: 2, name: text }).waitFor();
const lost = (page: Page) => page.getByRole("alert").getByText("The connection to the console is lost");

describeConsole("the frame and the page Health", (stage) => {
  stage.testOnce("a healthy cluster, by keyboard and in more tabs than a browser has connections", async () => {
    const page = await stage.open("");
    await summary(page, /^The cluster is healthy: 3 members, led by m\d\.$/);
    await axe(page);
    await eventually(() => page.getByText("serving", { exact: true }).count()).toBe(3);
    await picture(page, "health-ok");
    const focused = () => page.evaluate("document.activeElement.textContent");
    await press(page, "Tab");
    expect(await focused()).toBe("Skip to the content");
    await press(page, "Enter");
    expect(await focused()).toBe("Health");
    for (let count = 0; count < 6; count++) {
      const [tab] = await Promise.all([page.waitForEvent("popup"), page.evaluate("void open(location.href)")]);
      await summary(tab, "The cluster is healthy");
    }
  });

  test("says that a cluster has no archive", async () => {
    await shows(await stage.open("health"), "Archive: none");
  });

  stage.testOnce("works through a tunnel, and says when it hangs and when the command has ended", async () => {
    const running = await stage.console();
    const { port, search } = new URL(running.url);
    const tunnel = await LossyRelay.start([Number(port)]);
    const url = `http://${tunnel.endpoints[0]?.replace("127.0.0.1", "localhost")}/${search}`;
    const page = await stage.open("health", { at: { url } });
    await page.clock.install();
    await page.reload();
    await summary(page, "The cluster is healthy");
    tunnel.hang();
    await eventually(() => page.clock.fastForward(31_000).then(() => lost(page).isVisible())).toBe(true);
    await page.getByText("Not current.", { exact: false }).last().waitFor();
    tunnel.cut();
    await page.getByText(/^Checked at/).waitFor();
    expect(await lost(page).count()).toBe(0);
    await running.stop();
    await lost(page).waitFor();
  });

  stage.testOnce("switches between clusters, one of which is away", async () => {
    const name = '<img src=x onerror="throw 1">';
    const at = await stage.console(["here", "--", name, `--endpoints=127.0.0.1:${await freePort()}`]);
    const page = await stage.open("health", { at, ...PHONE, colorScheme: "dark" });
    await summary(page, "The cluster is healthy");
    await page.getByRole("navigation", { name: "Clusters" }).getByRole("link", { name }).click();
    await shows(page, "Next step");
    expect(await page.title()).toBe(`(critical) Health · ${name} · Quorate console`);
    await axe(page);
    await picture(page, "health-away");
    await page.goBack();
    await summary(page, "The cluster is healthy");
  });

  stage.testOnce("names the broken member, also without a majority, and recovers", async () => {
    const cluster = await stage.cluster();
    const page = await stage.open("health");
    await summary(page, "The cluster is healthy");
    const first = await cluster.leader();
    await first.kill();
    await summary(page, new RegExp(`^1 of 3 members unreachable since .*${first.name}`));
    const broken = page.getByRole("list", { name: "Members" }).getByRole("listitem").filter({ hasText: "unreachable" });
    expect(await broken.locator("strong").allTextContents()).toEqual([first.name]);
    expect(await textsIn(page, "dt")).toEqual([
      "What it means",
      "If nobody acts",
      "Next step",
      "Otherwise",
      "Otherwise",
      "Manual",
    ]);
    await axe(page);
    await picture(page, "health");

    const second = await cluster.leader();
    await second.kill();
    // A login needs a leader.
    const late = await stage.open("elsewhere", { at: await stage.console(["--user=ann:secret"]) });
    await late.getByRole("link", { name: "What to do" }).click();
    await summary(late, /^2 of 3 members unreachable/);
    await shows(page.locator(".health-state"), "no leader");
    expect(await page.getByText("serving", { exact: true }).count()).toBe(0);
    await picture(late, "health-no-majority");

    for (const member of [first, second]) member.start();
    await summary(late, "The cluster is healthy");
    await late.getByRole("listitem").getByText("2 of 3 members unreachable").first().waitFor();
  });

  stage.testOnce("says what it cannot check without a login, and that a password is wrong", async () => {
    const client = await stage.client();
    await addUsers(client, "root");
    await client.access.enable();
    const [anonymous, refused] = await Promise.all([stage.console(), stage.console(["--user=root:wrong"])]);
    const page = await stage.open("health", { at: anonymous });
    await shows(page, "Use --user");
    await picture(page, "health-no-login");
    await page.goto(refused.url);
    await summary(page, /login|password/i);
  });
});
