/** A failover in the middle of an upgrade. */
import { expect, test } from "vitest";
import { reconnecting } from "../../support/agreement.ts";
import { LAST_RELEASE, releasedCommand } from "../../support/released-version.ts";
import { withSites } from "../../support/sites/sites.ts";
import { promoteBehindBrokenLink, superseded } from "./promotion.ts";

const RELEASED = releasedCommand(LAST_RELEASE);

test.for([
  { who: "both members run", released: { a1: RELEASED, b1: RELEASED }, command: "quorate" },
  { who: "the old site runs", released: { a1: RELEASED }, command: "quorate" },
  { who: "the replica and the command run", released: { b1: RELEASED }, command: RELEASED },
])("a promotion stands if $who the last release", ({ released, command }) =>
  withSites({ voters: ["a1"], replicas: ["b1"], released }, async (sites) => {
    await sites.client("b1").put("key", "shared");
    await promoteBehindBrokenLink(sites, command);
    for (const name of ["a1", "b1"]) await reconnecting(() => sites.client(name).put("key", name));
    sites.repairLinks();
    await superseded(sites, "a1");
    await sites.client("b1").put("later", "b1");
    expect(await sites.client("b1").text("key")).toBe("b1");
  }),
);
