import { type MemberState, stateText } from "../platform/member-state.ts";
import { clearInterval, setInterval } from "../platform/timers.ts";

/** Members that start together wait for each other for a few seconds, which is not worth a warning. */
const CHECK_MS = 10_000;

/** Warns the process why a member does not serve clients yet, and again if the reason changes. Returns a function that ends this. */
export function warnOfSlowStart(name: string, state: MemberState): () => void {
  let reported: string | undefined;
  const timer = setInterval(() => {
    const isCatchingUp = state.reason === undefined && (state.name === "starting" || state.name === "joining");
    const reason = isCatchingUp ? "it must reach a majority of its cluster, and catch up" : stateText(state);
    if (reason === reported) return;
    reported = reason;
    process.emitWarning(`the member ${name} of Quorate does not serve clients yet: ${reason}`, {
      code: "QUORATE_MEMBER_WAITS",
      detail: "Pass a logger to startMember to see more, or a signal to end the wait.",
    });
  }, CHECK_MS).unref();
  return () => clearInterval(timer);
}
