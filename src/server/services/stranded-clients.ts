import type { AuthenticateResponse } from "../../../proto/generated/etcdserverpb.ts";
import type { Intake } from "../../api/caller.ts";
import { ONLY_ENDPOINT, READS_REFUSALS } from "../../api/errors.ts";
import type { CallContext, Reply } from "../../api/rpc.ts";
import { tokenOf } from "../member/auth/access-control.ts";

/** More logins than this do not overlap on one connection. */
const KEPT_TOKENS = 16;

/**
 * Recognizes some clients that have no other endpoint, before any call of theirs is refused. Quorate's library says so. etcd's Go client
 * logs in before each stream, and takes turns over its endpoints. So with several endpoints, the login and the stream reach different members,
 * unless other calls take turns in between.
 */
export class StrandedClients {
  readonly #tokens = new WeakMap<Intake, readonly string[]>();

  /** Wraps the reply to a login, to remember its token. */
  noting({ intake }: CallContext, reply: Reply<AuthenticateResponse>): Reply<AuthenticateResponse> {
    if (intake === undefined) return reply;
    return {
      succeed: (response) => {
        if ("token" in response)
          this.#tokens.set(intake, [...(this.#tokens.get(intake) ?? []), response.token].slice(-KEPT_TOKENS));
        reply.succeed(response);
      },
      fail: (error) => reply.fail(error),
    };
  }

  /** Must be asked when the stream opens. The one endpoint may still be that of a balancer. */
  hasOneEndpoint(context: CallContext): boolean {
    const declared = context.metadata(READS_REFUSALS);
    if (declared !== undefined) return declared === ONLY_ENDPOINT;
    const token = tokenOf(context);
    return (
      token !== undefined && context.intake !== undefined && this.#tokens.get(context.intake)?.includes(token) === true
    );
  }
}
