/** Milliseconds on the monotonic clock. Unlike `performance.now`, it is the same in all processes of a machine. */
export const machineNow = (): number => Number(process.hrtime.bigint() / 1_000_000n);
