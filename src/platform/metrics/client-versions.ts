import { Labelled } from "./labelled.ts";

/** Clients choose the text of their version. So the memory for it is limited. */
const MAX_VERSIONS = 100;
const MAX_LENGTH = 32;

/** Counts requests by the API version that the client names. */
export class ClientVersions {
  readonly counts = new Labelled(() => ({ requests: 0 }));
  #last = "unknown";
  #lastCount = this.counts.of(this.#last);

  /** `version` has one character per byte, and is valid UTF-8. */
  add(version = "unknown"): void {
    if (version !== this.#last) this.#select(version);
    this.#lastCount.requests++;
  }

  #select(version: string): void {
    const hasRoom = this.counts.size < MAX_VERSIONS && version.length <= MAX_LENGTH;
    this.#last = version;
    this.#lastCount = this.counts.of(hasRoom || this.counts.has(version) ? version : "other");
  }
}
