import type { KeyState } from "../../values/routes.ts";
import { announce } from "../announce.tsx";
import { call, type RequestOf, type ResponseOf } from "../api.ts";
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
export async function restore(
  key: string,
  request: Omit<RequestOf<"values.restore">, "key">,
  what: Deed = "Restored",
): Promise<void> {
  settle(key, what, await call("values.restore", { key, ...request }));
}

/** Whether the lease of a version is known to have ended. */
export function useLeaseGone(version: KeyState["version"]): boolean {
  const { value } = useCall("values.lease", version?.lease ? { id: version.lease } : undefined, { everyMs: 1_000 });
  return value !== undefined && value.time === undefined;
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
  const withoutLease = useLeaseGone(target.value?.version);
  const run = () =>
    restore(name, { to, seen: current?.modRevision ?? 0, withoutLease }, removes ? "Deleted" : "Restored");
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
                : current?.lease
                  ? "The key did not exist then. But a lease holds it now, so the deletion will be refused."
                  : "The key did not exist then, so it is deleted."}{" "}
              {version?.lease !== current?.lease &&
                version &&
                (version.lease
                  ? current?.lease
                    ? "But another lease holds the key now, so the restore will be refused."
                    : withoutLease
                      ? "Its old lease has ended, so the key will never expire."
                      : "It also gets its old lease."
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
