/** The members that the operator has named with `quorate heal --endpoints`. No other member gives its data then. */
import { messageOf } from "../../../../../storage/is-error.ts";
import { hexId } from "../../../../api/ids.ts";
import { ConfigError } from "../../../config/flag-values.ts";
import { rebuildState, type StateSource } from "../../../datadir/repair/rebuild.ts";
import type { LoopDeps } from "../host.ts";
import type { Survey } from "../survey.ts";
import { askAboutStore, type HealOperator } from "./operator.ts";

type Identity = Awaited<ReturnType<StateSource["identify"]>>;

export class ChosenSources {
  readonly #sources: readonly StateSource[];
  readonly #identities: readonly Identity[];

  private constructor(sources: readonly StateSource[], identities: readonly Identity[]) {
    this.#sources = sources;
    this.#identities = identities;
  }

  /** Rejects if none answers. */
  static async identify(sources: readonly StateSource[]): Promise<ChosenSources> {
    const identify = (source: StateSource) =>
      source.identify().catch((error: unknown) => `${source.endpoint}: ${messageOf(error)}`);
    const answers = await Promise.all(sources.map(identify));
    const identities = answers.filter((answer) => typeof answer !== "string");
    if (identities.length > 0) return new ChosenSources(sources, identities);
    throw new ConfigError(`no member of --endpoints answers (${answers.join("; ")}); nothing was changed`);
  }

  hasCluster(id: bigint | undefined): boolean {
    return this.#identities.some(({ clusterId }) => clusterId === id);
  }

  /** Their peer URLs, as far as the survey shows them. */
  urlsIn({ lists }: Survey): string[] {
    return lists.flatMap(({ clusterId, members }) =>
      members
        .filter(({ id }) => this.#identities.some((each) => each.clusterId === clusterId && each.memberId === id))
        .flatMap(({ peerURLs }) => peerURLs),
    );
  }

  /** Leaves out the lists of all other members. */
  narrow(survey: Survey): Survey {
    const isChosen = (list: Survey["lists"][number]) => this.urlsIn({ ...survey, lists: [list] }).includes(list.url);
    const others = survey.lists.filter((list) => !isChosen(list)).map(({ url }) => `${url}: it is not in --endpoints`);
    return { ...survey, lists: survey.lists.filter(isChosen), failures: [...survey.failures, ...others] };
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
      distrustsWholeData: true,
      acceptLoss: (objection) => askAboutStore(config, operator, objection),
      say: (text) => log.info({}, text),
    });
    const replaced = startsAnew ? "store and log" : "store";
    log.warn({ "member-id": hexId(memberId), ...point, from, replaced, "former-data": aside }, "healed this member");
  }
}
