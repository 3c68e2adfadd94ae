/**
 * Whether this version of Node can listen on a port on which another process listens, too (SO_REUSEPORT). Earlier ones
 * ignore the option.
 */
export function canSharePorts(nodeVersion = process.versions.node): boolean {
  const [major = 0, minor = 0] = nodeVersion.split(".").map(Number);
  return major > 23 || (major === 23 && minor >= 1) || (major === 22 && minor >= 12);
}
