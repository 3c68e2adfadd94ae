import { expect, onTestFinished, test } from "vitest";
import { rpcs } from "../../../proto/generated/services.ts";
import { archived } from "../../server/archive/disaster.ts";
import { directoryPlace } from "../../server/archive/places.ts";
import { quorate, startCluster } from "../../support/cluster.ts";
import { until } from "../../support/until.ts";
import { axe, describeConsole, picture } from "./harness.ts";
import { click, shows } from "./pages.ts";

describeConsole("a console with --archive", (stage) => {
  if (stage.binary !== quorate) {
    test("says that a cluster has no archive", async () => {
      const page = await stage.open("keys?prefix=/u/", {
        at: await stage.console([`--archive=${(await directoryPlace()).url}`]),
      });
      await click(page, "Undo since then…");
      await shows(page.getByRole("dialog"), "has no timeline");
    });
  }

  stage.testOnce("undoes changes that are compacted, and the page Health shows the state of the archive", async () => {
    const { url } = await directoryPlace();
    const cluster = await startCluster(1, [`--archive=${url}`, "--archive-interval=100ms"]);
    onTestFinished(() => cluster.destroy());
    const client = cluster.client();
    for (const key of ["/u/a", "/u/b"]) await client.put(key, "old");
    await archived(cluster);
    const time = new Date(Date.now() + 1_000);
    await until("the time is past", () => Date.now() > time.getTime() + 1_000);
    await client.unary(rpcs.KVDeleteRange, { key: "/u/a" });
    for (const key of ["/u/b", "/u/c"]) await client.put(key, "new");
    await client.unary(rpcs.KVCompact, { revision: 6 });
    await archived(cluster);

    const at = await stage.console([`--archive=${url}`], cluster.endpoints);
    const page = await stage.open("keys?prefix=/u/", { at });
    const dialog = page.getByRole("dialog");
    await page.getByLabel("Time to go back to").fill(time.toISOString());
    await picture(page, "archive");
    await click(page, "Undo since then…");
    await shows(dialog, "1 to restore, 1 to roll back, 1 to delete");
    await axe(page);
    await picture(page, "archive-undo");
    await click(dialog, "Undo for 3 keys");
    await shows(page, "The undo has written 3 keys");
    expect(await Promise.all(["/u/a", "/u/b", "/u/c"].map((key) => client.text(key)))).toEqual([
      "old",
      "old",
      undefined,
    ]);

    const health = await stage.open("health", { at: await stage.console([], cluster.endpoints) });
    await shows(health, /^Archive: not encrypted, \d+ s behind, .*, restores \w{3} \d\d:\d\d to now$/);
    await axe(health);
  });
});
