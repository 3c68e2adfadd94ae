import { onTestFinished, test } from "vitest";
import { directoryPlace } from "../archive/places.ts";
import { startCluster } from "../support/cluster.ts";
import { axe, describeConsole } from "./harness.ts";
import { shows } from "./pages.ts";

describeConsole("the page Health", (stage) => {
  test("says that a cluster has no archive", async () => {
    await shows(await stage.open("health"), "Archive: none");
  });

  stage.testOnce("shows the state of the archive", async () => {
    const cluster = await startCluster(1, [`--archive=${(await directoryPlace()).url}`, "--archive-interval=100ms"]);
    onTestFinished(() => cluster.destroy());
    const page = await stage.open("health", { at: await stage.console([], cluster.endpoints) });
    await shows(page, /^Archive: not encrypted, \d+ s behind, .*, restores \w{3} \d\d:\d\d to now$/);
    await axe(page);
  });
});
