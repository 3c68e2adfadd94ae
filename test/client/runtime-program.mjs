// Uses the built client with each of the options in its argument, one after the other. Prints "works" or the error for each.
import { connect } from "quorate/client";

for (const options of JSON.parse(process.argv[2])) {
  const db = connect(options);
  try {
    const lease = await db.lease({ ttlSeconds: 60 });
    const { revision } = await db.put("k", "works", { lease: lease.id });
    for await (const change of await db.watch("k", { after: revision - 1 })) {
      console.log((await db.get(change.key)).value);
      break;
    }
    await lease.revoke();
  } catch (error) {
    console.log(error.message.replaceAll("\n", " "));
  } finally {
    db.close();
  }
}
