import { test } from "vitest";
import { surviveDisaster } from "./disaster.ts";
import { minioPlace } from "./places.ts";

test("an encrypted archive in MinIO has each revision, after killed leaders and an outage", {
  timeout: 300_000,
}, async () => {
  await surviveDisaster(await minioPlace(), { awayMs: 0, restores: 3 });
});
