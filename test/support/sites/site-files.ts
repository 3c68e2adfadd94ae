import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { must } from "../../../raft/assert.ts";
import { freePlaces, type Place, quorate } from "../cluster.ts";
import { Certificates } from "../secure-cluster.ts";

/** The first letter of a member's name is its site. */
export interface Layout {
  readonly voters: readonly string[];
  readonly replicas: readonly string[];
  readonly hasArchive?: boolean;
  /** By the name of a member: the command `quorate` of the release that it runs. */
  readonly released?: Readonly<Record<string, string>>;
}

/** The settings and certificates of the members of all sites. */
export interface SiteFiles {
  readonly directory: string;
  /** The paths of a client's files. */
  readonly tls: { readonly ca: string; readonly cert: string; readonly key: string };
  /** The password of the users `root` and `app`. */
  readonly password: string;
  /** With the setting `standby`, the cluster begins only when the replicas run too. */
  readonly hasStandby: boolean;
  configFile(name: string): string;
  dataDir(name: string): string;
  /** Returns the places of the members, whose configuration files then exist. */
  prepare(layout: Layout): Promise<Place[]>;
  /** Returns the program and the arguments that start a member. */
  commandFor(configFile: string): [string, ...string[]];
  /** Removes the files that are outside `directory`. */
  remove?(): void;
}

export const archiveIn = (directory: string): string => `file://${directory}/archive`;

/** Files without `standby`, in which all members share one certificate. */
export class HandwrittenFiles implements SiteFiles {
  readonly directory = mkdtempSync(join(tmpdir(), "quorate-sites-"));
  readonly #certificates = new Certificates();
  readonly tls = {
    ca: this.#certificates.path("ca.crt"),
    cert: this.#certificates.path("client.crt"),
    key: this.#certificates.path("client.key"),
  };
  readonly password = "a-password-of-this-test";
  readonly hasStandby = false;

  configFile(name: string): string {
    return join(this.directory, `${name}.yaml`);
  }

  dataDir(name: string): string {
    return join(this.directory, name);
  }

  async prepare(layout: Layout): Promise<Place[]> {
    const names = [...layout.voters, ...layout.replicas];
    const places = (await freePlaces(names.length)).map((place, i) => ({ ...place, name: must(names[i], "a name") }));
    writeFileSync(join(this.directory, "password"), this.password);
    for (const place of places) this.#writeConfig(place, places.slice(0, layout.voters.length), layout);
    return places;
  }

  commandFor(configFile: string): [string, ...string[]] {
    return [quorate, `--config-file=${configFile}`];
  }

  remove(): void {
    rmSync(this.#certificates.files.directory, { recursive: true, force: true });
  }

  #writeConfig(place: Place, initialMembers: readonly Place[], { replicas, hasArchive }: Layout): void {
    const secure = this.#certificates.flagsOf(place).map((flag) => flag.slice(2).split("="));
    const lines = [
      `name: ${place.name}`,
      `data-dir: ${this.dataDir(place.name)}`,
      `join: ${initialMembers.map(({ peer }) => `https://127.0.0.1:${peer}`)}`,
      `root-password-file: ${join(this.directory, "password")}`,
      ...secure.map(([key, value = "true"]) => `${key}: ${value}`),
      ...(hasArchive ? [`archive: ${archiveIn(this.directory)}`] : []),
      ...(replicas.includes(place.name) ? ["replica: true"] : []),
    ];
    writeFileSync(this.configFile(place.name), `${lines.join("\n")}\n`);
  }
}
