import { messageOf } from "../../../storage/is-error.ts";
import type { Env } from "../../platform/env.ts";
import type { Logger } from "../../platform/logging/log.ts";
import { type Archive, getSmall, listAll, putText } from "./archive.ts";
import { randomHex } from "./objects.ts";

const PROBES = ".probes";

/**
 * Proves that the archive stores, lists and returns an object. Without that, an empty list says nothing. Returns the names at the
 * top of the archive, from a list that has shown the probe.
 */
export async function probe(archive: Archive, env: Pick<Env, "random">, log: Logger): Promise<string[]> {
  const name = randomHex(env) + randomHex(env);
  const path = `${PROBES}/${name}`;
  const failure = (what: string) =>
    new Error(`${archive.url} accepts an object but does not ${what} it: check --archive and AWS_ENDPOINT_URL`);
  await putText(archive, path, name);
  try {
    const [top, probes] = await Promise.all([listAll(archive, ""), listAll(archive, PROBES)]);
    if (!top.includes(PROBES) || !probes.includes(name)) throw failure("list");
    if ((await getSmall(archive, path)).toString() !== name) throw failure("return");
    return top;
  } finally {
    // An archive that forbids deletions still keeps the data. The first pruning reports that it does.
    await archive.remove(path).catch((error: unknown) => log.debug({ path, error: messageOf(error) }, "left a probe"));
  }
}
