import { pause } from "../../../connect/abortable.ts";
import { messageOf } from "../../etcdctl/failure.ts";
import type { OpenCluster } from "../open-cluster.ts";
import { Members } from "./members.ts";
import { Rates, SAMPLE_EVERY_MS } from "./rates.ts";

/** The first samples come sooner, so that a new page has something to show. */
const QUICK = { samples: 30, everyMs: 1_000 };

/** Reads the metrics of all members until the command ends. */
export class Sampler {
  readonly rates = new Rates(Date.now());

  constructor(cluster: OpenCluster) {
    void this.#run(cluster.kept(Members), cluster.closed);
  }

  async #run({ surveyor }: Members, closed: AbortSignal): Promise<void> {
    for (let count = 0; !closed.aborted; count++) {
      try {
        await pause(count === 0 ? 0 : count < QUICK.samples ? QUICK.everyMs : SAMPLE_EVERY_MS, closed);
        this.rates.add(await surveyor.survey(closed));
      } catch (error) {
        this.rates.note(Date.now(), `The metrics could not be read: ${messageOf(error)}`);
      }
    }
  }
}
