/** Lists the folders of a bucket. An incomplete list would restore an old state, so each page must prove what it is. */
import { ListObjectsCommand, ListObjectsV2Command, type ListObjectsV2Output } from "@aws-sdk/client-s3";
import type { Page } from "../archive.ts";
import type { Session } from "./s3-session.ts";
import { WrongAnswerError } from "./s3-transport.ts";

/** The limits of one call. */
const MAX_PAGES = 1_000;
const MAX_NAMES = 50_000;

type Listing = ListObjectsV2Output & { readonly NextMarker?: string | undefined };

const byBytes = (a: string, b: string): number => Buffer.compare(Buffer.from(a), Buffer.from(b));

function keysOf(page: Listing, text: string, bucket: string, prefix: string): string[] {
  if (!/<\/(\w+:)?List\w+>$/.test(text.trimEnd().slice(-80)) || !page.Name || page.IsTruncated === undefined) {
    throw new WrongAnswerError("not with a list of objects");
  }
  if (!/IsTruncated>(true|false)</i.test(text)) throw new WrongAnswerError("does not say whether the list is complete");
  // The alias of an access point lists under the name of its bucket.
  if (page.Name !== bucket && !bucket.endsWith("-s3alias")) throw new WrongAnswerError("lists another bucket");
  const objects = (page.Contents ?? []).map(({ Key }) => Key ?? "");
  const keys = [...objects, ...(page.CommonPrefixes ?? []).map(({ Prefix }) => Prefix ?? "")];
  if ((page.Prefix ?? prefix) !== prefix || keys.some((key) => key === "" || !key.startsWith(prefix))) {
    throw new WrongAnswerError(`lists another folder than /${prefix}`);
  }
  // Some stores do not count folders.
  if ((page.KeyCount ?? 0) > keys.length) throw new WrongAnswerError(`lists ${keys.length} of ${page.KeyCount} names`);
  if (page.IsTruncated && objects.some((key, at) => byBytes(objects[at - 1] ?? "", key) > 0)) {
    throw new WrongAnswerError("lists the names out of order");
  }
  return keys;
}

export function lister(session: Session, Bucket: string, prefix: string, waits: boolean) {
  /** Whether the store has shown that it knows only the first version of the listing. */
  let hasOnlyMarkers = false;

  return async (folder: string, after: string): Promise<Page> => {
    const Prefix = `${prefix}${folder}${folder && "/"}`;
    const request = { Bucket, Prefix, Delimiter: "/", MaxKeys: 1_000 };
    const start = after ? Prefix + after : undefined;
    const [names, tokens] = [new Set<string>(), new Set<string>()];
    let [usesMarkers, hasFolders] = [hasOnlyMarkers, folder === ""];
    let token: string | undefined;

    /** Returns whether the page is the last. */
    const readPage = (): Promise<boolean> =>
      session.call(async (client, options, exchange) => {
        const page: Listing = usesMarkers
          ? await client.send(new ListObjectsCommand({ ...request, Marker: token ?? start }), options)
          : await client.send(
              new ListObjectsV2Command({ ...request, StartAfter: start, ContinuationToken: token }),
              options,
            );
        const keys = keysOf(page, exchange.answer?.text ?? "", Bucket, Prefix);
        for (const key of keys) {
          const [name = "", below] = key.slice(Prefix.length).split("/");
          if (name > after) names.add(name);
          hasFolders ||= below !== undefined;
        }
        if (!page.IsTruncated) return true;
        if (!usesMarkers && !page.NextContinuationToken) {
          [usesMarkers, token, hasOnlyMarkers] = [true, undefined, page.KeyCount === undefined];
          return false;
        }
        token = usesMarkers ? page.NextMarker || keys.sort(byBytes).at(-1) : page.NextContinuationToken;
        if (token === undefined || tokens.has(token) || tokens.size >= MAX_PAGES || names.size > MAX_NAMES) {
          throw new WrongAnswerError(`its list of /${Prefix} does not come to an end`);
        }
        tokens.add(token);
        return false;
      });

    for (const pause = session.outage(); ; ) {
      try {
        const isLast = await readPage();
        // A page may be empty. Folders are read to the end, because their slash changes their order.
        if (isLast || (names.size > 0 && !hasFolders)) return { names: [...names].sort(), isLast };
      } catch (error) {
        if (!waits) throw error;
        await pause(error);
      }
    }
  };
}
