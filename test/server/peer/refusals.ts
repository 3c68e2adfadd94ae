import { senderHeaders } from "./harness.ts";

type Refusal = [
  name: string,
  method: string,
  path: string,
  headers: Record<string, string>,
  status: number,
  text: string,
];

/** The requests of an unknown sender that a member refuses. etcd and Quorate use the same texts. */
export function unknownSenderRefusals(receiver: bigint, cluster: bigint): readonly Refusal[] {
  const good = senderHeaders(0xabcn, receiver, cluster);
  const without = (name: string) => Object.fromEntries(Object.entries(good).filter(([key]) => key !== name));
  const old = { ...good, "X-Server-Version": "2.3.8" };
  const demanding = { ...good, "X-Min-Cluster-Version": "3.99.0" };
  const foreign = { ...good, "X-Etcd-Cluster-ID": "1" };
  const streams = ["message", "msgapp"].flatMap((type): Refusal[] => {
    const path = `/raft/stream/${type}/abc`;
    return [
      ["unknown sender", "GET", path, good, 404, "error sender not found\n"],
      ["old sender", "GET", path, old, 412, "incompatible version\n"],
      ["no version", "GET", path, without("X-Server-Version"), 412, "incompatible version\n"],
      ["sender that demands more", "GET", path, demanding, 412, "incompatible version\n"],
      ["other cluster", "GET", path, foreign, 412, "cluster ID mismatch\n"],
      ["no cluster", "GET", path, without("X-Etcd-Cluster-ID"), 412, "cluster ID mismatch\n"],
      ["no id", "GET", `/raft/stream/${type}/xyz`, good, 404, "invalid from\n"],
      ["wrong method", "POST", path, good, 405, "Method Not Allowed\n"],
    ];
  });
  return [
    ...streams,
    ["unknown stream", "GET", "/raft/stream/other/abc", good, 404, "invalid path\n"],
    ["wrong method", "GET", "/raft", good, 405, "Method Not Allowed\n"],
    ["other cluster", "POST", "/raft", foreign, 412, "cluster ID mismatch\n"],
    ["old sender", "POST", "/raft", old, 412, "incompatible version\n"],
    ["wrong method", "GET", "/raft/snapshot", good, 405, "Method Not Allowed\n"],
    ["other cluster", "POST", "/raft/snapshot", foreign, 412, "cluster ID mismatch\n"],
    ["no such path", "GET", "/nothing", {}, 404, "404 page not found\n"],
    ["no such path", "GET", "/raft/nothing", good, 404, "404 page not found\n"],
  ];
}
