/** What a call declares about its client's reaction to a refusal. */
import { GO_CLIENT_VERSION, ONLY_ENDPOINT, READS_REFUSALS } from "../../../api/errors.ts";
import type { CallContext } from "../../../api/rpc.ts";
import { tokenOf } from "../../member/auth/access-control.ts";
import { requiresLeader } from "./leader-guard.ts";
import type { Method } from "./methods.ts";

/** Whether the client repeats the call many times, without an error for its program. Those are Quorate's library and etcd's Go client. */
export function repeatsOften({ moves }: Method, context: CallContext): boolean {
  if (moves === "never") return false;
  const declared = context.metadata(READS_REFUSALS);
  // With one endpoint, a watch has nowhere to go, unless that endpoint is a balancer.
  if (declared !== undefined) return moves !== "watch" || declared !== ONLY_ENDPOINT || context.isBalanced === true;
  if (context.metadata(GO_CLIENT_VERSION) === undefined) return false;
  // The Go client logs in before it resumes a watch, and gives the watch up if the login fails.
  if (moves === "watch") return tokenOf(context) === undefined;
  // It repeats a renewal without limit, so its program could wait for ever while the lease expires.
  if (moves === "renewal") return requiresLeader(context) || context.deadline !== undefined;
  return moves !== "request";
}

/** Whether gRPC for Go makes one more attempt, at the next member. That is all that etcd's gRPC proxy and the Go client's range streams do. */
export function repeatsOnce({ moves }: Method, context: CallContext): boolean {
  if (moves === "never" || moves === "watch" || moves === "renewal") return false;
  return context.metadata(GO_CLIENT_VERSION) !== undefined || /grpc-go/.test(context.metadata("user-agent") ?? "");
}
