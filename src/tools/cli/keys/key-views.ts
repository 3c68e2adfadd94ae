/** How responses with keys are printed. */
import type {
  DeleteRangeResponse,
  PutResponse,
  RangeResponse,
  TxnResponse,
} from "../../../../proto/generated/etcdserverpb.ts";
import type { Line, Printer, Views } from "../terminal/printer.ts";

export const putViews = (printer: Printer, { header, prevKv }: PutResponse): Views => ({
  simple: () => ["OK", ...(prevKv.length > 0 ? printer.keyLines(prevKv) : [])],
  fields: () => [...printer.headerFields(header), ...(prevKv.length > 0 ? printer.keyFields(prevKv, "Prev") : [])],
});

export const rangeViews = (printer: Printer, response: RangeResponse, isValueOnly = false): Views => ({
  *simple() {
    for (const row of response.kvs) yield* printer.keyLines(row, isValueOnly);
  },
  *fields() {
    yield* printer.headerFields(response.header);
    for (const row of response.kvs) yield* printer.keyFields(row);
    yield* [`"More" : ${response.more}`, `"Count" : ${response.count}`];
  },
});

export const deleteViews = (printer: Printer, { header, deleted, prevKvs }: DeleteRangeResponse): Views => ({
  *simple() {
    yield String(deleted);
    for (const row of prevKvs) yield* printer.keyLines(row);
  },
  *fields() {
    yield* [...printer.headerFields(header), `"Deleted" : ${deleted}`];
    for (const row of prevKvs) yield* printer.keyFields(row, "Prev");
  },
});

export function txnViews(printer: Printer, { header, succeeded, responses }: TxnResponse): Views {
  const views = responses.flatMap(({ response }) => {
    switch (response?.kind) {
      case "responsePut":
        return putViews(printer, response.value);
      case "responseRange":
        return rangeViews(printer, response.value);
      case "responseDeleteRange":
        return deleteViews(printer, response.value);
      default:
        return [];
    }
  });
  return {
    simple: () => [succeeded ? "SUCCESS" : "FAILURE", ...views.flatMap((view): Line[] => ["", ...view.simple()])],
    fields: () => [
      ...printer.headerFields(header),
      `"Succeeded" : ${succeeded}`,
      ...views.flatMap((view) => [...(view.fields?.() ?? [])]),
    ],
  };
}
