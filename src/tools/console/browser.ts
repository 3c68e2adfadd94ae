import { spawn } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pathToFileURL } from "node:url";

/**
 * Opens the address if this machine has a browser. Every user can read the arguments of a process, so the browser gets a
 * private file that leads to the address. Returns a function that removes the file.
 */
export function openBrowser(url: string, warn: (text: string) => void): (() => void) | undefined {
  const program = browserProgram();
  if (program === undefined) return undefined;
  const fail = (why: string): void => warn(`No browser was opened (${why}). Open the address yourself.\n`);
  try {
    const folder = mkdtempSync(join(tmpdir(), "quorate-console-"));
    const file = join(folder, "open.html");
    const page = `<!doctype html><meta http-equiv="refresh" content="0;url=${url}"><a href="${url}">Quorate console</a>\n`;
    writeFileSync(file, page, { mode: 0o600 });
    // The variables of the command can contain a password.
    const env = Object.fromEntries(Object.entries(process.env).filter(([name]) => !name.startsWith("ETCDCTL_")));
    // Detached, because Ctrl-C must not close a browser that this call has started.
    spawn(program, [pathToFileURL(file).href], { stdio: "ignore", detached: true, env })
      .on("error", ({ message }) => fail(message))
      .unref();
    return () => rmSync(folder, { recursive: true, force: true });
  } catch (error) {
    fail((error as Error).message);
    return undefined;
  }
}

function browserProgram(): string | undefined {
  const { BROWSER, DISPLAY, WAYLAND_DISPLAY, SSH_CONNECTION } = process.env;
  if (BROWSER) return BROWSER;
  if (SSH_CONNECTION) return undefined;
  if (process.platform === "darwin") return "open";
  if (process.platform === "win32") return "explorer";
  return DISPLAY || WAYLAND_DISPLAY ? "xdg-open" : undefined;
}
