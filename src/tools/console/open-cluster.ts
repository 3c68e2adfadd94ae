import type { Connection } from "../../client/connection.ts";
import type { Session } from "../cli/connection/session.ts";
import type { Past } from "../cli/key-space/past.ts";
import type { DoctorOptions } from "../doctor/options.ts";

export type OpenPast = (time: string, signal: AbortSignal) => Promise<Past>;

/** A cluster that the console shows. It is open even while no member can be reached. */
export class OpenCluster {
  readonly name: string;
  readonly session: Session;
  readonly doctorOptions: DoctorOptions;
  /** To all endpoints. It connects and logs in with the first request. */
  readonly connection: Connection;
  /** When the console has noticed that the data was replaced. */
  readonly restoredAt: number | undefined;
  /** Replays the archive up to a time. Undefined without --archive. */
  readonly openPast: OpenPast | undefined;
  readonly #kept = new Map<unknown, unknown>();

  constructor(
    name: string,
    session: Session,
    connection: Connection,
    doctorOptions: DoctorOptions,
    openPast?: OpenPast,
    restoredAt?: number,
  ) {
    this.openPast = openPast;
    this.restoredAt = restoredAt;
    this.name = name;
    this.session = session;
    this.doctorOptions = doctorOptions;
    this.connection = connection;
  }

  /** Aborted when the command ends, and after a restore. Kept objects stop their work with it. */
  get closed(): AbortSignal {
    return this.connection.closed;
  }

  /** Returns the one object of this class that belongs to the cluster. The first call creates it. */
  kept<T>(Kind: new (cluster: OpenCluster) => T): T {
    if (!this.#kept.has(Kind)) this.#kept.set(Kind, new Kind(this));
    return this.#kept.get(Kind) as T;
  }

  close(): void {
    this.session.close();
  }
}
