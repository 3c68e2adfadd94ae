import type { Step } from "../decisions/next-step.ts";
import type { Activity } from "../state.ts";
import { askLeader, askPeers, compareClocks, confirm } from "./peers.ts";
import { checkOwnLog, claim, lookForWriters, survey } from "./position.ts";
import { findExpired, pruneExpired } from "./pruning.ts";
import { firstSurvey, probeStore, readNotes } from "./start.ts";
import type { Tools } from "./tools.ts";
import { restartFromBase, uploadBase, uploadLog } from "./upload.ts";
import { assignVerification, collectVerification } from "./verification.ts";

/** The code of each step, and the activity that fails if the code rejects. */
export const STEPS: Record<Step, { readonly run: (tools: Tools) => Promise<void>; readonly activity: Activity }> = {
  "read notes": { run: readNotes, activity: "probe" },
  probe: { run: probeStore, activity: "probe" },
  "first survey": { run: firstSurvey, activity: "listing" },
  "compare clocks": { run: compareClocks, activity: "peers" },
  "ask leader": { run: askLeader, activity: "following" },
  confirm: { run: confirm, activity: "confirming" },
  "ask peers": { run: askPeers, activity: "peers" },
  survey: { run: survey, activity: "listing" },
  "look for writers": { run: lookForWriters, activity: "listing" },
  claim: { run: claim, activity: "claim" },
  "check own log": { run: checkOwnLog, activity: "own log" },
  "upload log": { run: uploadLog, activity: "log" },
  // This step uploads the log up to the base. The base itself follows in the background, as the activity "base".
  "upload base": { run: uploadBase, activity: "log" },
  "restart from base": { run: restartFromBase, activity: "base" },
  "find expired": { run: findExpired, activity: "expiry" },
  "assign verification": { run: assignVerification, activity: "verifying" },
  "collect verification": { run: collectVerification, activity: "verifying" },
  prune: { run: pruneExpired, activity: "pruning" },
};
