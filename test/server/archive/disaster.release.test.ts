import { test } from "vitest";
import { surviveDisaster } from "./disaster.ts";
import { seaweedPlace } from "./places.ts";

test("an encrypted archive in SeaweedFS has each revision, after killed leaders and an outage", {
  timeout: 300_000,
}, async () => {
  await surviveDisaster(await seaweedPlace(), { awayMs: 0, restores: 3 });
});
