import { useLayoutEffect, useRef } from "preact/hooks";
import uPlot from "uplot";
import { time } from "./format";
import { hour, type SeriesId, seriesKey, type Timeline } from "./history";
import { Empty } from "./parts";

export interface Line extends SeriesId {
  label: string;
}

interface Props {
  timeline: Timeline;
  lines: Line[];
  format: (value: number | null | undefined) => string;
  /** The length of the time axis, in milliseconds. */
  span?: number;
  /** The value axis reaches at least this value. */
  top?: number;
  height?: number;
}

// These colors have enough contrast in both themes. Lines differ in their dashes too.
const colors = ["#2f81e8", "#d9730d", "#17a085", "#b45fd6", "#dd5577", "#8a9a1c"];
const dashes = [[], [6, 3], [2, 3], [10, 3, 2, 3], [12, 6]];
const axis = {
  stroke: "#7d8896",
  font: "11px system-ui, sans-serif",
  grid: { stroke: "#8592a329", width: 1 },
  ticks: { show: false },
};

/** A chart of more lines than this shows those with the highest peaks. */
const maxLines = 12;

export function Chart(props: Props) {
  const { series } = props.timeline;
  const known = props.lines.filter((line) => series.has(seriesKey(line)));
  if (known.length === 0) return <Empty>The job has not reported this figure.</Empty>;
  const highest = known
    .map((line) => ({ line, peak: Math.max(0, ...(series.get(seriesKey(line)) ?? []).map(Number)) }))
    .sort((a, b) => b.peak - a.peak)
    .slice(0, maxLines);
  const lines = known.filter((line) => highest.some((h) => h.line === line));
  return (
    <>
      <Plot key={lines.map(seriesKey).join()} {...props} lines={lines} />
      {lines.length < known.length && <p class="note">{`The ${lines.length} of ${known.length} lines with the highest peaks`}</p>}
    </>
  );
}

/** The lines and the format of a plot do not change. */
function Plot(props: Props) {
  const box = useRef<HTMLDivElement>(null);
  const plot = useRef<uPlot | null>(null);
  const initial = useRef(props).current;
  useLayoutEffect(() => {
    const element = box.current;
    if (!element) return;
    const chart = new uPlot(options(initial, element.clientWidth), [[], ...initial.lines.map(() => [])], element);
    const observer = new ResizeObserver(() =>
      requestAnimationFrame(() => chart.setSize({ width: element.clientWidth, height: chart.height })),
    );
    observer.observe(element);
    plot.current = chart;
    return () => {
      observer.disconnect();
      chart.destroy();
    };
  }, [initial]);

  const { timeline, span = hour } = props;
  useLayoutEffect(() => {
    const oldest = (timeline.times.at(-1) ?? 0) - span;
    const first = timeline.times.findIndex((t) => t >= oldest);
    const values = initial.lines.map((line) => timeline.series.get(seriesKey(line))?.slice(first) ?? []);
    plot.current?.setData([timeline.times.slice(first), ...values]);
  }, [timeline, span, initial]);
  return <div ref={box} class="chart" />;
}

function options({ lines, format, top = 1, height = 170 }: Props, width: number): uPlot.Options {
  return {
    width,
    height,
    ms: 1,
    padding: [10, 24, 0, 0],
    cursor: { y: false, drag: { x: false, y: false }, sync: { key: "time" } },
    scales: {
      x: { range: (_, min, max) => [Math.min(min, max - 30_000), max] },
      y: { range: (_, _min, max) => [0, Math.max(top, 1.05 * (max ?? 0))] },
    },
    axes: [
      { ...axis, size: 28, space: 90, values: (_, ticks) => ticks.map((t) => time(t).slice(-8)) },
      { ...axis, size: 72, values: (_, ticks) => ticks.map(format) },
    ],
    // Without a cursor, the legend shows the newest values.
    series: [
      { label: "Time", value: (_u, t, _series, at) => (at === null ? "latest" : time(t)) },
      ...lines.map(
        (line, i): uPlot.Series => ({
          label: line.label,
          stroke: colors[i % colors.length],
          fill: lines.length <= 2 && i === 0 ? `${colors[0]}1c` : undefined,
          dash: dashes[i % dashes.length],
          width: 1.75,
          points: { show: false },
          value: (u, value, series, at) => format(at === null ? u.data[series]?.[u.data[0].length - 1] : value),
        }),
      ),
    ],
  };
}
