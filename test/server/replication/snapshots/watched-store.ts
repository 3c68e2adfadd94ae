import type { Backend } from "../../../../storage/backend.ts";
import { createMemoryBackend } from "../../../support/memory-backend.ts";

/** A store in memory that counts its snapshots, and calls `onRead` before each read of one. */
export class WatchedStore {
  readonly backend: Backend = createMemoryBackend();
  opened = 0;
  closed = 0;
  onRead = (): void | Promise<void> => undefined;

  constructor() {
    const snapshot = this.backend.snapshot.bind(this.backend);
    this.backend.snapshot = () => {
      const rows = snapshot();
      this.opened++;
      return {
        range: async (...args) => {
          await this.onRead();
          return rows.range(...args);
        },
        close: () => {
          this.closed++;
          return rows.close();
        },
      };
    };
  }
}
