/** `quorate heal --endpoints` sends the timeline id of its member in this metadata, or "unknown". It gets the compressed segments. */
export const REBUILD_METADATA = "quorate-rebuild";
