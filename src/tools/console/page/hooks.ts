import { useEffect, useRef, useState } from "preact/hooks";
import { call, type ItemOf, items, type NameOf, type RequestOf, type ResponseOf } from "./api.ts";
import { CallError, reconnections } from "./link.ts";
import { useShared } from "./shared-value.ts";

export const RETRY_MS = 2_000;
const TYPING_MS = 250;

export interface Loaded<T> {
  /** Undefined until the first response to this request. It stays during a reload, and after a failed one. */
  readonly value: T | undefined;
  readonly error: Error | undefined;
  readonly reload: () => void;
}

/** Runs `source` for each request, and again after a reload or a lost link. `againMs` is the pause after its end. */
function useSource<T>(
  key: string | undefined,
  source: (signal: AbortSignal, show: (value: T) => void) => Promise<void>,
  againMs: (error: Error | undefined) => number | undefined,
): Loaded<T> {
  const [state, setState] = useState<{ key?: string; value?: T | undefined; error?: Error }>({});
  const [round, setRound] = useState(0);
  const reload = (): void => setRound((last) => last + 1);
  const links = useShared(reconnections);
  useEffect(() => {
    if (key === undefined) return undefined;
    const ended = new AbortController();
    let timer: number | undefined;
    const finish = (error?: Error): void => {
      if (ended.signal.aborted) return;
      if (error !== undefined) setState((last) => ({ key, value: last.key === key ? last.value : undefined, error }));
      const ms = againMs(error);
      if (ms !== undefined) timer = window.setTimeout(reload, ms);
    };
    source(ended.signal, (value) => setState({ key, value })).then(() => finish(), finish);
    return () => {
      ended.abort();
      clearTimeout(timer);
    };
  }, [key, round, links]);
  const { value, error } = state.key === key ? state : {};
  return { value, error, reload };
}

const keyOf = (name: string, request: unknown): string | undefined =>
  request === undefined ? undefined : JSON.stringify([name, request]);

/** Loads the response, and again when the request changes or the cluster was unavailable. Without a request, nothing is loaded. */
export function useCall<Name extends NameOf<"call">>(
  name: Name,
  request: RequestOf<Name> | undefined,
  { everyMs }: { readonly everyMs?: number } = {},
): Loaded<ResponseOf<Name>> {
  return useSource(
    keyOf(name, request),
    async (signal, show) => show(await call(name, request as RequestOf<Name>, signal)),
    (error) => everyMs ?? (error instanceof CallError && error.isUnavailable ? RETRY_MS : undefined),
  );
}

/** Follows a stream, and starts it again after a failure. `value` is the last item; `onItem` gets each. */
export function useStream<Name extends NameOf<"stream">>(
  name: Name,
  request: RequestOf<Name> | undefined,
  onItem?: (item: ItemOf<Name>) => void,
): Loaded<ItemOf<Name>> {
  const listener = useRef(onItem);
  listener.current = onItem;
  return useSource(
    keyOf(name, request),
    async (signal, show) => {
      for await (const item of items(name, request as RequestOf<Name>, signal)) {
        listener.current?.(item);
        show(item);
      }
    },
    (error) => (error === undefined ? undefined : RETRY_MS),
  );
}

/** Calls `action` when `value` has been the same for some time, as after a pause in the typing. */
export function useDebounce(value: unknown, action: () => void, ms = TYPING_MS): void {
  const latest = useRef(action);
  latest.current = action;
  useEffect(() => {
    const timer = setTimeout(() => latest.current(), ms);
    return () => clearTimeout(timer);
  }, [value]);
}

export interface Step {
  readonly label: string;
  /** Without both numbers, the bar only shows that work goes on. */
  readonly done?: number | undefined;
  readonly total?: number | undefined;
}

export type Work = (signal: AbortSignal, report: (step: Step) => void) => Promise<unknown>;

export interface Job {
  readonly isRunning: boolean;
  readonly step: Step | undefined;
  readonly error: Error | undefined;
  /** Resolves with whether the work has succeeded. Does nothing while other work of this job runs. */
  readonly run: (work: Work) => Promise<boolean>;
  readonly cancel: () => void;
}

/** Work that the user starts. It is canceled when its component goes away. */
export function useJob(): Job {
  const [state, setState] = useState<{ isRunning: boolean; step?: Step; error?: Error }>({ isRunning: false });
  const running = useRef<AbortController | undefined>(undefined);
  const cancel = (): void => running.current?.abort(new Error("Canceled. What was already done is not undone."));
  useEffect(() => cancel, []);
  const run = async (work: Work): Promise<boolean> => {
    if (running.current !== undefined) return false;
    running.current = new AbortController();
    setState({ isRunning: true });
    try {
      await work(running.current.signal, (step) => setState({ isRunning: true, step }));
      setState({ isRunning: false });
      return true;
    } catch (error) {
      setState({ isRunning: false, error: error as Error });
      return false;
    } finally {
      running.current = undefined;
    }
  };
  return { isRunning: state.isRunning, step: state.step, error: state.error, run, cancel };
}
