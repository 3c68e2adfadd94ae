import { expectTypeOf, test } from "vitest";
import {
  bytes,
  type Client,
  compareValue,
  get,
  json,
  list,
  type Pair,
  type PutResult,
  put,
  remove,
} from "../../src/client/exports.ts";

interface Settings {
  readonly theme: "dark" | "light";
}

/** Never called. `npm run check` fails if a line below `@ts-expect-error` compiles. */
async function misuse(db: Client): Promise<void> {
  const settings = db.as(json<Settings>());
  await settings.put("a", { theme: "dark" });
  // @ts-expect-error: no such theme
  await settings.put("a", { theme: "blue" });
  // @ts-expect-error: values of the client itself are text
  await db.put("a", 1);
  // @ts-expect-error: a lease is a bigint
  await db.put("a", "b", { lease: 7 });
  // @ts-expect-error: an option of reads
  await db.put("a", "b", { mayBeStale: true });
  // @ts-expect-error: one key is no range
  db.list("a");
  // @ts-expect-error: a prefix has no end
  db.list({ prefix: "a", to: "b" });
  // @ts-expect-error: the value of the operation has another type
  settings.transaction().do(put("a", "dark"));
  // @ts-expect-error: the value of the condition has another type
  settings.transaction().if(compareValue("a", "=", { theme: "blue" }));
  // @ts-expect-error: an unknown operator
  settings.transaction().if(compareValue("a", "==", { theme: "dark" }));
  // @ts-expect-error: the pair may be missing
  (await settings.get("a")).value;

  const outcome = await settings
    .transaction()
    .do(get("a"), put("b", { theme: "light" }))
    .else(list({ prefix: "" }))
    .commit();
  // @ts-expect-error: without a look at `succeeded`, nobody knows which operations were carried out
  outcome.results[1].revision;
  if (outcome.succeeded) {
    // @ts-expect-error: there were two operations
    outcome.results[2];
  }
  for await (const change of await settings.watch({ prefix: "" })) {
    // @ts-expect-error: a deletion has no value
    change.value;
  }
}

test("results have the types of the operations and of the codec", () => {
  expectTypeOf(misuse).toBeFunction();
  const results = async (db: Client) => {
    const binary = db.as(bytes);
    const outcome = await binary
      .transaction()
      .do(get("a"), put("b", new Uint8Array()), list({ prefix: "" }), remove("c"))
      .commit();
    if (!outcome.succeeded) throw new Error("a transaction without conditions failed");
    return outcome.results;
  };
  type Results = Awaited<ReturnType<typeof results>>;
  expectTypeOf<Results[0]>().toEqualTypeOf<Pair<Uint8Array> | undefined>();
  expectTypeOf<Results[1]>().toEqualTypeOf<PutResult<Uint8Array>>();
  expectTypeOf<Results[2]>().toEqualTypeOf<readonly Pair<Uint8Array>[]>();
  expectTypeOf<Results[3]["deleted"]>().toEqualTypeOf<number>();
});
