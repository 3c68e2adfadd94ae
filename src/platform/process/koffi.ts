import { nativeModule } from "../../../storage/native-module.ts";

/**
 * Loads koffi's package for this processor, which has the same functions as `koffi` itself, but no install script.
 */
export function loadKoffi(): Pick<typeof import("koffi"), "load" | "errno"> {
  const name = `@koromix/koffi-linux-${process.arch}`;
  try {
    return nativeModule(name);
  } catch (cause) {
    const advice = "install Quorate on this machine, with its optional dependencies";
    throw new Error(`calls of the C library, such as datagrams to a Unix socket, need the package ${name}: ${advice}`, {
      cause,
    });
  }
}
