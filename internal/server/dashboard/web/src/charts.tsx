import { useState } from "preact/hooks";
import type { Report } from "./api";
import { Chart } from "./chart";
import * as format from "./format";
import { hour, type Timeline } from "./history";
import { Card, nameOf } from "./parts";

const spans = { "5 min": hour / 12, "15 min": hour / 4, "1 hour": hour };

export function Charts({ report, timeline }: { report: Report; timeline: Timeline }) {
  const [span, setSpan] = useState(hour);
  const shared = { timeline, span };
  const byStage = (metric: "busy" | "backpressured") =>
    report.stages.map((s) => ({ metric, stage: s.id, label: nameOf(report, s.id) }));
  return (
    <>
      <div class="buttons spans">
        {Object.entries(spans).map(([label, length]) => (
          <button key={label} type="button" aria-pressed={length === span} onClick={() => setSpan(length)}>
            {label}
          </button>
        ))}
      </div>
      <div class="grid">
        <Card title="Throughput" note="Records read by the sources and written by the sinks">
          <Chart
            {...shared}
            format={format.rate}
            lines={[
              { metric: "rate-in", label: "in" },
              { metric: "rate-out", label: "out" },
            ]}
          />
        </Card>
        <Card title="Pending records" note="Records that the sources have yet to read">
          <Chart {...shared} format={format.compact} top={10} lines={[{ metric: "pending", label: "pending" }]} />
        </Card>
        <Card title="Busy" note="The busiest subtask of each stage">
          <Chart {...shared} format={format.percent} lines={byStage("busy")} />
        </Card>
        <Card title="Back-pressured" note="Time spent waiting for the next stage">
          <Chart {...shared} format={format.percent} lines={byStage("backpressured")} />
        </Card>
        <Card title="Watermark lag" note="How far event time at the sinks is behind the clock">
          <Chart {...shared} format={format.duration} top={1000} lines={[{ metric: "watermark-lag", label: "lag" }]} />
        </Card>
        <Card title="Late and skipped records" note="Records that the job has dropped">
          <Chart
            {...shared}
            format={format.rate}
            lines={[
              { metric: "rate-late", label: "late" },
              { metric: "rate-skipped", label: "skipped" },
            ]}
          />
        </Card>
      </div>
    </>
  );
}
