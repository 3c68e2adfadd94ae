import { quorate } from "../support/cluster.ts";
import { etcdBinary } from "../support/etcdctl.ts";
import type { Pair } from "./difference.ts";
import { type Patience, Target } from "./target.ts";
import { type Tokens, userFlags } from "./tokens.ts";

/** For machines that are busy. */
export const PATIENT: Patience = { answerMs: 20_000, watchMs: 10_000 };
/** For the search for a shorter sequence. */
export const HASTY: Patience = { answerMs: 5_000, watchMs: 1_500 };

export interface Setup {
  /** Of Quorate. */
  readonly members: number;
  /** If it is given, the requests are about users, too. */
  readonly tokens?: Tokens | undefined;
  readonly signal?: AbortSignal;
  readonly patience?: Patience;
  /** A second Quorate is asked the same through its JSON gateway. */
  readonly hasGateway?: boolean;
  /** Every second member of Quorate's cluster is an etcd. */
  readonly isMixed?: boolean;
}

/** Runs a new etcd and a new cluster of Quorate until the work has ended. Rejects when the signal is aborted. */
export async function withPair<T>(setup: Setup, work: (pair: Pair) => Promise<T>): Promise<T> {
  const { members, tokens, signal = new AbortController().signal, patience = PATIENT } = setup;
  const targets: Target[] = [];
  const start = async (count: number, options: Parameters<typeof Target.start>[3]): Promise<Target> => {
    signal.throwIfAborted();
    const target = await Target.start(count, patience, tokens ? userFlags(tokens) : [], options);
    targets.push(target);
    return target;
  };
  try {
    const judge = await start(1, { binary: etcdBinary });
    const judged = await start(members, setup.isMixed ? { binary: [quorate, etcdBinary] } : {});
    const gateway = setup.hasGateway ? await start(members, { isJson: true }) : undefined;
    return await unlessAborted(signal, work({ judge, judged, gateway, members, tokens }));
  } finally {
    await Promise.all(targets.map((target) => target.end()));
  }
}

function unlessAborted<T>(signal: AbortSignal, work: Promise<T>): Promise<T> {
  return new Promise((resolve, reject) => {
    const abort = (): void => reject(signal.reason);
    signal.addEventListener("abort", abort);
    work.then(resolve, reject).finally(() => signal.removeEventListener("abort", abort));
  });
}
