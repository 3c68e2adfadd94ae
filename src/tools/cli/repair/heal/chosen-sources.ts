/** The members that the operator has named with `quorate heal --endpoints`. No other member gives its data then. */
import { messageOf } from "../../../../../storage/is-error.ts";
import { hexId } from "../../../../api/ids.ts";
import { ConfigError } from "../../../../server/config/flag-values.ts";
import type { LoopDeps } from "../../../../server/lifecycle/host.ts";
import type { Survey } from "../../../../server/lifecycle/survey.ts";
import { rebuildState } from "../../../../server/recovery/heal/rebuild.ts";
import { askAboutStore, type ChosenSource, type HealOperator } from "./operator.ts";

interface Identity {
  readonly clusterId: bigint;
  readonly peerUrls: readonly string[];
}

export class ChosenSources {
  readonly #sources: readonly ChosenSource[];
  readonly #identities: readonly Identity[];

  private constructor(sources: readonly ChosenSource[], identities: readonly Identity[]) {
    this.#sources = sources;
    this.#identities = identities;
  }

  /** Rejects if none answers. */
  static async identify(sources: readonly ChosenSource[]): Promise<ChosenSources> {
    const identify = async (source: ChosenSource): Promise<Identity | string> => {
      try {
        return { clusterId: (await source.identify()).clusterId, peerUrls: await source.peerUrls() };
      } catch (error) {
        return `${source.endpoint}: ${messageOf(error)}`;
      }
    };
    const answers = await Promise.all(sources.map(identify));
    const identities = answers.filter((answer) => typeof answer !== "string");
    if (identities.length > 0) return new ChosenSources(sources, identities);
    throw new ConfigError(`no member of --endpoints can be used (${answers.join("; ")}); nothing was changed`);
  }

  get peerUrls(): string[] {
    return this.#identities.flatMap(({ peerUrls }) => peerUrls);
  }

  hasCluster(id: bigint | undefined): boolean {
    return this.#identities.some(({ clusterId }) => clusterId === id);
  }

  /** Leaves out the lists of all other members. */
  narrow(survey: Survey): Survey {
    const lists = survey.lists.filter(({ url }) => this.peerUrls.includes(url));
    const others = survey.lists.filter((list) => !lists.includes(list));
    const failures = [...survey.failures, ...others.map(({ url }) => `${url}: it is not in --endpoints`)];
    return { ...survey, lists, failures };
  }

  /** Takes the state as a client, which also works with an etcd, and with a member whose alarm CORRUPT is active. */
  async replaceStore(deps: LoopDeps, operator: HealOperator): Promise<void> {
    const { config, disk, log, stopSignal: signal, openBackend } = deps;
    const { memberId, from, point, startsAnew, aside } = await rebuildState(config, this.#sources, {
      disk,
      signal,
      openBackend,
      openStore: (path) => openBackend(path, undefined, true),
      discardsOwnData: operator.discardsOwnData,
      acceptLoss: (objection) => askAboutStore(config, operator, objection),
      say: (text) => log.info({}, text),
    });
    const replaced = startsAnew ? "store and log" : "store";
    log.warn({ "member-id": hexId(memberId), ...point, from, replaced, "former-data": aside }, "healed this member");
  }
}
