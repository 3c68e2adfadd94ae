import { test } from "vitest";
import { surviveDisaster } from "./disaster.ts";
import { directoryPlace, minioPlace, seaweedPlace } from "./places.ts";

test.each(Object.entries({ MinIO: minioPlace, SeaweedFS: seaweedPlace, "a directory": directoryPlace }))(
  "%s has 20 revisions, after killed leaders and an outage of a minute",
  { timeout: 900_000 },
  async (_, open) => surviveDisaster(await open(), { awayMs: 60_000, restores: 20 }),
);
