/** Makes a salvaged state safe to serve, and lists the keys that are lost or doubtful. */
import { encode } from "../../../../proto/codec.ts";
import { Lease } from "../../../../proto/generated/leasepb.ts";
import { assert } from "../../../../raft/assert.ts";
import type { Backend } from "../../../../storage/backend.ts";
import type { Disk } from "../../../../storage/disk/disk.ts";
import { writeNewFile } from "../../../../storage/disk/files.ts";
import type { KeyVersion, Mvcc } from "../../../../storage/mvcc/mvcc.ts";
import { restoreMvcc } from "../../../../storage/mvcc-walk.ts";
import { leaseKey } from "../../../../storage/schema.ts";
import { keyText } from "../../../api/key-text.ts";
import { rowsBesideKeys } from "../../datadir/start/restored-machine.ts";
import { AuthState, ROOT } from "../../state/auth/auth-state.ts";
import { isEmptied } from "./doubts.ts";
import { indexLimit, type Remains, type SalvageDeps } from "./remains.ts";
import type { Salvaged } from "./salvage.ts";

/** Long enough for clients to return and renew their leases. Without a lease, their locks would never be released. */
export const NEW_LEASE_SECONDS = 600;
const SHOWN_KEYS = 20;
const SLICE_KEYS = 10_000;

export interface KeyList {
  count: number;
  /** The first keys, as text. */
  readonly shown: string[];
}

export interface Mended {
  /** The last revision that was read. */
  readonly revision: number;
  readonly lostKeys: KeyList;
  readonly doubtfulKeys: KeyList;
  /** The number of leases that keys have, but whose time-to-live is lost. */
  readonly newLeases: number;
}

/** Writes the file `listPath` if there are lost or doubtful keys. */
export async function mendKeys(
  backend: Backend,
  { latest }: Remains,
  salvaged: Salvaged,
  listPath: string,
  { disk, progress, signal }: SalvageDeps & { readonly disk: Disk },
): Promise<Mended> {
  const lists = { lostKeys: { count: 0, shown: [] }, doubtfulKeys: { count: 0, shown: [] } };
  if (salvaged.holes.length === 1 && salvaged.holes[0]?.isEmpty) {
    return { ...lists, revision: salvaged.appliedRevision, newLeases: 0 };
  }
  await backend.flush();
  const onRows = (rows: number): void => {
    signal.throwIfAborted();
    progress.log.info({ rows }, "checking the keys");
  };
  const { mvcc, leased } = salvaged.mvcc
    ? { mvcc: salvaged.mvcc, leased: new Map<string, bigint>() }
    : await restoreMvcc(backend, onRows, indexLimit());
  const revision = mvcc.currentRevision;
  const lost: string[] = [];
  await writeNewFile(disk, listPath, listKeys(mvcc, salvaged, lists, lost));
  if (lists.lostKeys.count + lists.doubtfulKeys.count === 0) await disk.remove(listPath);
  if (lost.length > 0) {
    mvcc.beginChange();
    for (const key of lost) mvcc.deleteRange(key, "");
    mvcc.endChange();
  }
  // Reads of earlier revisions would meet the holes.
  if (mvcc.currentRevision > mvcc.compactRevision) mvcc.compact(mvcc.currentRevision);
  let newLeases = 0;
  for (const id of leased.values()) {
    if (backend.get("lease", leaseKey(id)) !== undefined) continue;
    const stored = latest?.table.rows.get(`lease/${leaseKey(id)}`);
    if (stored === undefined) newLeases++;
    const lease = Lease.create({ ID: id, TTL: NEW_LEASE_SECONDS });
    backend.put("lease", leaseKey(id), stored === undefined ? encode(Lease, lease) : Buffer.from(stored, "latin1"));
  }
  return { ...lists, revision, newLeases };
}

/** Yields the lines of the list in chunks. Fills `lists`, and adds the keys without a value to `lost`. */
async function* listKeys(
  mvcc: Mvcc,
  { holes, doubtfulBelow }: Salvaged,
  lists: Pick<Mended, "lostKeys" | "doubtfulKeys">,
  lost: string[],
): AsyncGenerator<Buffer, void, undefined> {
  let lines = "";
  const add = (list: KeyList, kind: string, key: string): void => {
    if (list.count++ < SHOWN_KEYS) list.shown.push(keyText(key));
    lines += `${kind} ${keyText(key)}\n`;
  };
  const onVersion = (version: KeyVersion): boolean => {
    if (holes.some((each) => isEmptied(version, each))) {
      lost.push(version.key);
      add(lists.lostKeys, "lost", version.key);
    } else if (version.mod.main < doubtfulBelow) add(lists.doubtfulKeys, "doubtful", version.key);
    return true;
  };
  for (let from: string | undefined = "\0"; from !== undefined; lines = "") {
    from = mvcc.visit(from, "\0", mvcc.currentRevision, onVersion, SLICE_KEYS);
    if (lines !== "") yield Buffer.from(lines);
  }
}

export async function authOf(backend: Backend): Promise<AuthState> {
  const { auth = [], authUsers = [], authRoles = [] } = await rowsBesideKeys(backend);
  return new AuthState(backend, auth, authUsers, authRoles);
}

/** Gives root this bcrypt hash, and enables authentication. The user is created anew, because it may be one without a password. */
export function setRootPassword(auth: AuthState, hash: string): void {
  const roles = auth.user(ROOT)?.roles;
  auth.disable();
  const hashedPassword = Buffer.from(hash).toString("base64");
  const refusals = [
    roles && auth.deleteUser(ROOT),
    auth.addUser({ name: ROOT, password: "", hashedPassword, options: undefined }),
    ...[ROOT, ...(roles ?? [])].map((role) => auth.grantRole({ user: ROOT, role })),
    auth.enable(),
  ];
  assert(
    refusals.every((refusal) => refusal === undefined),
    "the password of root could not be set",
  );
}
