import type { Disk } from "../../storage/disk/disk.ts";

export const NOSPACE_NOTE = "nospace-raised";

/**
 * Remembers across restarts that this member has raised its alarm NOSPACE itself. The replicated list of alarms has
 * etcd's format, which does not say whether a member or an operator has raised an alarm.
 */
export interface NospaceNote {
  readonly isSet: boolean;
  /** Resolves when the change is durable. Changes take effect in the order of the calls. */
  set(isSet: boolean): Promise<void>;
}

/** The note is an empty file in the directory of the member. */
export async function openNospaceNote(disk: Disk, memberDir: string): Promise<NospaceNote> {
  const path = `${memberDir}/${NOSPACE_NOTE}`;
  let exists = (await disk.list(memberDir)).includes(NOSPACE_NOTE);
  let last: Promise<unknown> = Promise.resolve();
  const change = async (isSet: boolean): Promise<void> => {
    if (isSet === exists) return;
    const file = isSet ? await disk.create(path) : await disk.remove(path);
    exists = isSet;
    await file?.close();
    await disk.syncDirectory(memberDir);
  };
  return {
    get isSet() {
      return exists;
    },
    set(isSet) {
      const changed = last.then(() => change(isSet));
      last = Promise.allSettled([changed]);
      return changed;
    },
  };
}
