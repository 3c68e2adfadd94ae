import { expect, test } from "vitest";
import { connect } from "../../../src/client/exports.ts";
import { quorate } from "../../support/cluster.ts";
import { axe, describeConsole, PHONE, picture } from "./harness.ts";
import { button, click, eventually, PATIENT, shows, textsIn } from "./pages.ts";

describeConsole("the page Clients", (stage) => {
  if (stage.binary !== quorate) {
    test("names the members that do not count clients", async () => {
      await shows(await stage.open("clients"), "The clients of m2 are missing: it runs etcd");
    });
  }

  stage.testOnce("names the call of many short connections, and lists the console last", async () => {
    const { endpoints } = await stage.cluster();
    const page = await stage.open("clients");
    let count = 0;
    await eventually(async () => {
      const client = connect({ endpoints, timeoutMs: PATIENT.timeout });
      await client.put(`/loop/${count++}`, "x");
      await client.close();
      const rows = await textsIn(page, "[aria-label=Clients] tbody tr");
      return { first: rows[0], last: rows.at(-1), reading: rows.slice(0, -1).filter((row) => row.includes("Range")) };
    }).toEqual({
      first: expect.stringMatching(/^127\.0\.0\.1 .*Put \/loop\/$/),
      last: expect.stringMatching(/^\(this console\)/),
      reading: [],
    });
    await picture(page, "clients-loop");
  });

  stage.testOnce("shows the heaviest client and prefix as text, and a member that is down", async () => {
    const cluster = await stage.cluster();
    const page = await stage.open("clients?sort=bytes");
    await eventually(async () => {
      await cluster.client().put("/<b>\x1b/a", "x".repeat(200_000));
      await cluster.client(cluster.member(1)).put("/registry/pods/a", "x".repeat(2_000));
      return await textsIn(page, "[aria-label=Prefixes] a");
    }).toEqual(expect.arrayContaining(["/<b>\\x1b/", "/registry/pods/"]));
    await click(page, "Pause");
    expect((await textsIn(page, "[aria-label=Clients] tbody tr"))[1]).toMatch(
      /^127\.0\.0\.1:\d+ to m1.*Put \/<b>\\x1b\/$/,
    );
    await picture(page, "clients");
    await page.setViewportSize(PHONE.viewport);
    await axe(page);

    await cluster.member(2).kill();
    await page.getByLabel("Sort by").selectOption("requests");
    await shows(page, "The clients of m3 are missing: it does not answer");
    expect(await button(page, "Pause").getAttribute("aria-pressed")).toBe("false");
  });
});
