import { expect, test } from "vitest";
import { NOT_MEASURED, originOf, withSection } from "../../bench/results-page.ts";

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

test("a page says if it mixes commits or lacks a section", () => {
  const whole =
    "`node a.ts` at 1234abcd with Node 24.1.0:\n\n`node b.ts --at leader` at 1234abcd with Node 24.1.0, exit code 1:\n";
  expect(originOf(whole)).toBe("All tables are of the commit 1234abcd.\n");
  expect(originOf(`${whole}\`node c.ts\` at 1234abcd-dirty:\n`)).toContain(
    "mixes figures of the commits 1234abcd, 1234abcd-dirty",
  );
  expect(originOf(whole + NOT_MEASURED)).toContain("Some sections have not been measured");
});
