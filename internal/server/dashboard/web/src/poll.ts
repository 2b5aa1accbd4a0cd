import { useEffect, useRef, useState } from "preact/hooks";

const pause = 1000;
/** A request that takes longer is overdue. Through Flink, an ordinary request can take two seconds. */
const overdueAfter = 3000;

export interface Polled<T> {
  /** The last answer. It remains when a later request fails. */
  data?: T;
  /** When the last answer arrived, by the browser's clock. */
  received?: number;
  error?: unknown;
  /** The number of requests that have failed since the last answer. */
  failures: number;
  /** True from when a request is overdue until the next answer. */
  overdue?: boolean;
}

/**
 * Calls load about once a second while enabled is true and the tab is visible. Calls do not overlap,
 * and each gets the result of the previous one. A change of key discards the result.
 */
export function usePoll<T>(key: string, enabled: boolean, load: (previous?: T) => Promise<T>): Polled<T> {
  const [, redraw] = useState({});
  const latest = useRef({ key, load, polled: { failures: 0 } as Polled<T> }).current;
  if (latest.key !== key) latest.polled = { failures: 0 };
  latest.key = key;
  latest.load = load;

  useEffect(() => {
    if (!enabled) return;
    let ended = false;
    let loading = false;
    let timer: number | undefined;
    // This repeats, so that the age of the data keeps counting.
    const markOverdue = () => {
      if (latest.key !== key) return;
      latest.polled = { ...latest.polled, overdue: true };
      redraw({});
      timer = window.setTimeout(markOverdue, pause);
    };
    const poll = async () => {
      if (loading) return;
      clearTimeout(timer);
      if (document.hidden) return;
      loading = true;
      timer = window.setTimeout(markOverdue, latest.polled.overdue ? pause : overdueAfter);
      const next = await latest.load(latest.polled.data).then(
        (data): Polled<T> => ({ data, received: Date.now(), failures: 0 }),
        (error): Polled<T> => ({ ...latest.polled, error, failures: latest.polled.failures + 1 }),
      );
      loading = false;
      clearTimeout(timer);
      if (ended || latest.key !== key) return;
      latest.polled = next;
      redraw({});
      timer = window.setTimeout(poll, pause);
    };
    document.addEventListener("visibilitychange", poll);
    poll();
    return () => {
      ended = true;
      clearTimeout(timer);
      document.removeEventListener("visibilitychange", poll);
    };
  }, [key, enabled, latest]);
  return latest.polled;
}
