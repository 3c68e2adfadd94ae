const UNITS = ["B", "kB", "MB", "GB", "TB", "PB"];

/** Formats a size like etcdutl, such as "25 kB" or "2.1 MB". */
export function sizeText(bytes: number): string {
  if (bytes < 10) return `${bytes} B`;
  const power = Math.min(UNITS.length - 1, Math.floor(Math.log10(bytes) / 3));
  const value = Math.floor((bytes / 1000 ** power) * 10 + 0.5) / 10;
  return `${value.toFixed(value < 10 ? 1 : 0)} ${UNITS[power]}`;
}
