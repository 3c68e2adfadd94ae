import type { Logger } from "../../src/platform/logging/log.ts";

const ignore = (): void => undefined;

export const silent: Logger = { debug: ignore, info: ignore, warn: ignore, error: ignore };
