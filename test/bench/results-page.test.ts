import { expect, test } from "vitest";
import { withSection } from "../../bench/results-page.ts";

test("a new comparison replaces the last one and keeps the other sections", () => {
  const first = withSection(undefined, "comparison", "Ratio 2.\n");
  const edited = `${first}\n## Stress tests\n\nAll kept.\n`;
  const second = withSection(edited, "comparison", "Ratio 3.\n");
  expect(second).toContain("Ratio 3.");
  expect(second).not.toContain("Ratio 2.");
  expect(second.replace("Ratio 3.", "Ratio 2.")).toBe(edited);
});

test("a page without marks is refused, because its text would be lost", () => {
  expect(() => withSection("# My results\n", "comparison", "Ratio 2.\n")).toThrow("no marks");
});
