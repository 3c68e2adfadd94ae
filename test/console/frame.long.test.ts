import { test } from "vitest";
import { axe, describeConsole, picture } from "./harness.ts";

describeConsole("the frame", (stage) => {
  test("shows the first page, and says when the command has ended", async () => {
    const at = await stage.console();
    const page = await stage.open("health", { at });
    await page.getByRole("main").getByText("127.0.0.1").first().waitFor();
    await axe(page);
    await picture(page, "health");
    await at.stop();
    await page.getByRole("alert").getByText("The connection to the console is lost").waitFor();
  });
});
