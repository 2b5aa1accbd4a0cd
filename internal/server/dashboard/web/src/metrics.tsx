import { Fragment } from "preact";
import type { Operator } from "./api";
import * as format from "./format";
import { Bar, Table } from "./parts";

type Histogram = NonNullable<Operator["metrics"]>["histograms"][number];

/** Shows the gauges and histograms of an operator's function. */
export function FunctionMetrics({ operator: { metrics } }: { operator: Operator }) {
  if (!metrics) return null;
  const gauges = metrics.gauges.map((g) => ({
    key: g.name,
    cells: [g.name, format.measure(g.sum), format.measure(g.min), format.measure(g.max)],
  }));
  return (
    <div class="metrics">
      {metrics.refused > 0 && (
        <p class="dropped">
          Not recorded: {format.plural(metrics.refused, "request")} for a gauge or histogram. The job's log has the cause.
        </p>
      )}
      {gauges.length > 0 && <Table columns={["Gauge", ">Sum", ">Lowest subtask", ">Highest"]} rows={gauges} />}
      {metrics.histograms.map((h) => (
        <Fragment key={h.name}>
          <h3>{h.name}</h3>
          <p class="note">
            {format.plural(h.count, "value")} in this attempt{h.count > 0 && `, mean ${format.measure(h.sum / h.count)}`}
          </p>
          {h.count > 0 && <Table columns={["Range", ">Values", ">Cumulative", ""]} rows={rowsOf(h)} />}
        </Fragment>
      ))}
    </div>
  );
}

/** Returns a row for each bucket that has values. */
function rowsOf({ buckets, count }: Histogram) {
  const all = [...buckets, { bound: Number.POSITIVE_INFINITY, count }].map((bucket, i) => ({
    range: rangeOf(buckets[i - 1]?.bound, buckets[i]?.bound),
    values: bucket.count - (buckets[i - 1]?.count ?? 0),
    cumulative: bucket.count / count,
  }));
  const most = Math.max(...all.map((b) => b.values));
  return all
    .filter((b) => b.values > 0)
    .map((b) => ({
      key: b.range,
      cells: [
        b.range,
        format.count(b.values),
        format.percent(b.cumulative),
        <Bar key="bar" parts={{ records: b.values / most }} />,
      ],
    }));
}

function rangeOf(above?: number, atMost?: number) {
  if (above === undefined) return atMost === undefined ? "all" : `up to ${atMost}`;
  return atMost === undefined ? `above ${above}` : `${above} to ${atMost}`;
}
