const resolved = Promise.resolve();

/** Like `queueMicrotask`, which the fake timers of test runners replace. An exception becomes an unhandled rejection. */
export function microtask(callback: () => void): void {
  void resolved.then(callback);
}
