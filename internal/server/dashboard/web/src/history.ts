import { getHistory, type History } from "./api";

export const hour = 3_600_000;

/** The history that the page has collected. Each series has one value for each time. */
export interface Timeline {
  times: number[];
  series: Map<string, (number | null)[]>;
}

export type SeriesId = Omit<History["series"][number], "values">;

export const seriesKey = (id: SeriesId) => JSON.stringify([id.metric, id.stage ?? "", id.operator ?? ""]);

/** Fetches the points that previous lacks, and drops those older than an hour. */
export async function extendTimeline(previous: Timeline = { times: [], series: new Map() }): Promise<Timeline> {
  const added = await getHistory(previous.times.at(-1) ?? 0);
  const times = previous.times.concat(added.times);
  const oldest = (times.at(-1) ?? 0) - hour;
  const first = times.findIndex((t) => t >= oldest);
  // The server never removes a series, so its answer lists all of them.
  const series = added.series.map((s) => {
    const before = previous.series.get(seriesKey(s)) ?? previous.times.map(() => null);
    return [seriesKey(s), before.concat(s.values).slice(first)] as const;
  });
  return { times: times.slice(first), series: new Map(series) };
}
