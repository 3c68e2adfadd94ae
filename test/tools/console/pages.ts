/** Finds and awaits the parts of a page. */
import type { Locator, Page } from "playwright-core";
import { expect } from "vitest";

export const PATIENT = { timeout: 60_000 };

type Within = Page | Locator;

export const eventually = <T>(read: () => T) => expect.poll(read, PATIENT);
export const button = (within: Within, name: string | RegExp) => within.getByRole("button", { name, exact: true });
export const region = (page: Page, name: string) => page.getByRole("region", { name, exact: true });
export const goTo = (page: Page, place: string) => page.evaluate(`location.hash = ${JSON.stringify(`#/${place}`)}`);
export const click = (within: Within, name: string | RegExp) => button(within, name).click();
export const shows = (within: Within, text: string | RegExp) => within.getByText(text).first().waitFor();
export const textsIn = (within: Within, selector: string) => within.locator(selector).allTextContents();
export const texts = (within: Within, selector: string) => eventually(() => textsIn(within, selector));

export async function press(page: Page, ...keys: readonly string[]): Promise<void> {
  for (const key of keys) await page.keyboard.press(key);
}
