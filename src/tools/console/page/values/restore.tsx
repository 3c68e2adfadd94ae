import type { KeyState } from "../../values/routes.ts";
import { announce } from "../announce.tsx";
import { call, type ResponseOf } from "../api.ts";
import { Confirm } from "../dialog.tsx";
import { Await } from "../feedback.tsx";
import { useCall } from "../hooks.ts";
import { CallError } from "../link.ts";
import { Differences } from "./differences.tsx";
import { type Deed, named, reportWrite } from "./drafts.ts";

/** Reports a write, or throws an error that says why there was none. */
export function settle(key: string, what: Deed, outcome: ResponseOf<"values.restore" | "values.write">): void {
  if (outcome.kind === "conflict") {
    throw new Error("Nothing was written, because another client has just changed this key. Look at it again.");
  }
  if (outcome.kind === "unknown") throw new CallError({ message: outcome.reason, mayBeApplied: true });
  if (outcome.kind === "same") {
    announce("The key has this value already.");
    return;
  }
  const isLeaseGone = "isLeaseGone" in outcome && outcome.isLeaseGone;
  reportWrite(named(key), what, outcome, isLeaseGone ? " Its lease has ended, so it no longer expires." : "");
}

/** Gives a key the value that it had at a revision. `seen` is the revision of its present value, or 0. */
export async function restore(key: string, to: number, seen: number, what: Deed = "Restored"): Promise<void> {
  settle(key, what, await call("values.restore", { key, to, seen }));
}

interface Props {
  readonly name: string;
  readonly title: string;
  readonly to: number;
  /** The state at the opening of the dialog. After a later change, nothing is written. */
  readonly state: KeyState;
  readonly onClose: () => void;
}

export function RestoreDialog({ name, title, to, state: { version: current }, onClose }: Props) {
  const target = useCall("values.at", { key: name, revision: to });
  const removes = target.value !== undefined && target.value.version === undefined;
  const formatOf = (old: KeyState["version"]) => (old ?? current)?.format ?? "text";
  const run = () => restore(name, to, current?.modRevision ?? 0, removes ? "Deleted" : "Restored");
  return (
    <Confirm
      action={removes ? "Delete" : "Restore"}
      danger={removes}
      disabled={!target.value}
      {...{ title, run, onClose }}
      wide
    >
      <Await loaded={target}>
        {({ version }) => (
          <>
            <p>
              {version
                ? `The key gets its value of revision ${version.modRevision}.`
                : "The key did not exist then, so it is deleted."}{" "}
              {version?.lease !== current?.lease &&
                version &&
                (version.lease
                  ? current?.lease
                    ? "But another lease holds the key now, so the restore will be refused."
                    : "It also gets its old lease, if that still exists."
                  : "It had no lease then, so it no longer expires.")}{" "}
              This is a new change, which you can undo as well.
            </p>
            <Differences before={current?.value} after={version?.value} format={formatOf(version)} />
          </>
        )}
      </Await>
    </Confirm>
  );
}
