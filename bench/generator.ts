/**
 * The program that generates the load. It is separate from the servers, so that their CPU time can be distinguished.
 */
import { serve } from "../test/support/helper.ts";
import { beginLoad, closeAll, type Order, openAll, type Running } from "./begin-load.ts";
import { finished, startLoop, told } from "./closed-loop.ts";
import { openRaw } from "./lane.ts";
import { inTime } from "./load.ts";
import type { Faults, Measured } from "./meter.ts";
import { watchOwnPauses } from "./own-pauses.ts";
import { askEach } from "./questions.ts";

export interface Generated extends Measured {
  /** The longest time for which the event loop of this program was blocked. */
  readonly ownPauseMs: number;
}

let running: Running | undefined;
let ownPauseMs = watchOwnPauses();

function current(): Running {
  if (running === undefined) throw new Error("no load was started");
  return running;
}

const desk = {
  /** Resolves with the first response. */
  async start(order: Order): Promise<void> {
    if (running !== undefined) throw new Error("a load is under way");
    running = await beginLoad(order);
    const { meter } = running.load;
    if (!(await inTime(() => meter.latency.count + meter.faultCount > 0))) throw new Error("nothing is answered");
  },
  begin(): void {
    ownPauseMs = watchOwnPauses();
    current().load.meter.begin();
  },
  end: (): Generated => ({ ...current().load.meter.end(), ownPauseMs: ownPauseMs() }),
  /** Ends a part of the measurement and begins the next, without a gap. The first part begins with the first request. */
  lap(): Measured {
    const { meter } = current().load;
    const measured = meter.end();
    meter.begin();
    return measured;
  },
  /** Returns the faults since the start of the load. */
  async stop(): Promise<Faults> {
    const { load, close } = current();
    running = undefined;
    await load.stop();
    close();
    return load.meter.faults();
  },
  /** Puts every key once. */
  async fill(order: Order): Promise<Generated> {
    const { shape, valueBytes } = order;
    if (shape.kind !== "fill") throw new Error(`${shape.kind} is loaded, not filled`);
    const { keys, connections, clientsPerConnection } = shape;
    const lanes = await openAll(connections, order, openRaw);
    try {
      ownPauseMs = watchOwnPauses();
      const filling = startLoop({ lanes, clientsPerLane: clientsPerConnection, ask: askEach(valueBytes), total: keys });
      await finished(filling);
      const measured = { ...filling.meter.end(), ownPauseMs: ownPauseMs() };
      await filling.stop();
      if (filling.answered() < keys) throw new Error(`${filling.answered()} of ${keys} keys: ${told(filling.meter)}`);
      return measured;
    } finally {
      closeAll(lanes);
    }
  },
};
export type GeneratorDesk = typeof desk;

serve(desk);
