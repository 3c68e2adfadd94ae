import { expect, test } from "vitest";
import { wireRange } from "../../../src/client/key-range.ts";
import { put } from "../../../src/client/operations.ts";
import { deleteCounted } from "../../../src/tools/console/keys/delete-counted.ts";
import { describePrograms, oneMember } from "./servers.ts";

describePrograms("the deletion of a prefix", (binary) => {
  const site = oneMember(binary, ["--unsafe-no-fsync"]);

  test("it deletes several pages, and keeps newer keys and neighbours", async () => {
    const { client, connection } = site;
    const puts = Array.from({ length: 10_300 }, (_, at) => put(`many/${String(at).padStart(5, "0")}`, ""));
    while (puts.length > 0) {
      const batch = puts.splice(0, 128);
      await client
        .transaction()
        .do(...batch)
        .commit();
    }
    const { revision } = await client.put("many0", "");
    const late = ["many/", "many/10100a", "many/z"];
    for (const key of late) await client.put(key, "");
    const steps = [];
    const { signal } = new AbortController();
    for await (const step of deleteCounted(connection, wireRange({ prefix: "many/" }), revision, signal)) {
      steps.push(step);
    }
    expect(steps[0]).toEqual({ deleted: 9_999, kept: 1 });
    expect(steps.at(-1)).toEqual({ deleted: 10_300, kept: 3 });
    expect((await client.getAll({ from: "" })).pairs.map(({ key }) => key)).toEqual([...late, "many0"]);
  });
});
