/** The names that the shapes fill and that the requests aim at. */

/** The keys are also the queue of the lock and of the election with this name. */
export const PREFIX = "k";
export const KEYS = { key: `${PREFIX}/`, rangeEnd: `${PREFIX}0` };
export const keyOf = (number: number): string => `${KEYS.key}${String(number).padStart(30, "0")}`;
/** The shapes with deletions use this range, which lies between the first two keys. */
export const DELETED_KEYS = { key: `${keyOf(0)}/`, rangeEnd: `${keyOf(0)}0` };
export const RECREATED_KEYS = ["a", "b", "c", "d"].map((name) => DELETED_KEYS.key + name);
/** All watches of the shape `hot-key` have this key. */
export const HOT_KEY = `${keyOf(0)}-hot`;

export const LARGE_LEASE = 1n;
/** Requests move keys to this lease. */
export const OTHER_LEASE = 2n;
export const LONG_TTL = 86_400;

/** This user has the role of the same name, which may read and write `KEYS`. */
export const USER = "app";
export const PASSWORD = "secret";

/** The defaults of --max-txn-ops, and nearly that of --max-request-bytes. */
export const MAX_TXN_OPS = 128;
export const LARGE_VALUE_BYTES = 1_500_000;
