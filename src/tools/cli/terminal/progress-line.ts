const EVERY_MS = 100;

/** A line on the terminal that shows how far a long operation is. Without a terminal, nothing is printed. */
export function progressLine() {
  const terminal = process.stderr;
  let shownAt = performance.now();
  let isShown = false;
  return {
    show: (done: number, total: number, unit: string): void => {
      if (!terminal.isTTY || performance.now() - shownAt < EVERY_MS) return;
      shownAt = performance.now();
      isShown = true;
      const percent = total === 0 ? 100 : Math.floor((100 * done) / total);
      terminal.write(`\r\x1b[K${done} of ${total} ${unit} (${percent} %)`);
    },
    /** Removes the line. */
    end: (): void => {
      if (isShown) terminal.write("\r\x1b[K");
    },
  };
}
