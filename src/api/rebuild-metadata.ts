/** `quorate rebuild` sends the history id of its member in this metadata, or "unknown". It gets the compressed segments. */
export const REBUILD_METADATA = "quorate-rebuild";
