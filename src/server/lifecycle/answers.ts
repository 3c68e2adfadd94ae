/** What others see of a process that has the settings of a member, also while it takes no part in Raft. */
import { type CurrentState, type StateName, stateText } from "../../platform/member-state.ts";
import { JOIN_PATH, SOURCE_PATH } from "../peer/timeline-claim.ts";
import type { LoopDeps } from "./host.ts";
import type { JoinEndpoint } from "./joining/endpoint.ts";
import type { OwnSource } from "./own-source.ts";

/** From now on, the process answers the doctor and the surveys of its peers. */
export function answerSurveys(
  { config, state, answerDoctor, answerPeers }: LoopDeps,
  ownSource: OwnSource,
  joinEndpoint: () => JoinEndpoint | undefined,
): void {
  answerDoctor?.(ownSource.describe);
  answerPeers?.(async (_method, path, body, _headers, address) => {
    if (path === SOURCE_PATH) return { status: 200, body: JSON.stringify(ownSource.answer(body)) };
    const { name } = state;
    if (path === JOIN_PATH && !config.join) return undefined;
    // For the others, a member that has withdrawn is down.
    const endpoint = path === JOIN_PATH && name !== "withdrawn" ? joinEndpoint() : undefined;
    return endpoint?.answer(body, address) ?? { status: 503, body: `${stateText({ name })}\n` };
  });
}

/** Shows the state in the probes, in the answers to surveys and in the log. */
export function enterState(
  { config, log }: LoopDeps,
  state: CurrentState,
  ownSource: OwnSource,
  name: StateName,
  reason: string | undefined,
): void {
  const former = state.name;
  ownSource.onState(former, name, reason);
  // The probes of a member that heals without --join have a fixed text.
  state.enter(name, name === "healing" && !config.join ? undefined : reason);
  if (name !== former) log.info({ state: name, "former-state": former, reason }, "changed the state");
}
