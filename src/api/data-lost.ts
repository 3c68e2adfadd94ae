import { Code, Refusal } from "./errors.ts";

/** The answer of a member that has withdrawn from its cluster. Its status has the same text. etcd has no such error. */
export const DATA_LOST = new Refusal(
  Code.Unavailable,
  "etcdserver: the data directory of this member was deleted, moved or replaced",
);
