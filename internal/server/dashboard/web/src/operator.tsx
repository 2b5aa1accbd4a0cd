import { useState } from "preact/hooks";
import type { Operator, Report, Stage } from "./api";
import { Balance, Edges, Figures, noteOf } from "./call";
import { alone, routeTo } from "./calls";
import { Chart, type Line } from "./chart";
import * as format from "./format";
import type { Timeline } from "./history";
import { FunctionMetrics } from "./metrics";
import { Card } from "./parts";
import { linkTo } from "./route";

export function OperatorCard({ report, operator: o, timeline }: { report: Report; operator: Operator; timeline?: Timeline }) {
  const stage = report.stages.find((s) => s.id === o.stage);
  const call = report.calls?.find((c) => c.operators.includes(o.id));
  const own = call?.operators.length === 1 ? call : undefined;
  const lines: Line[] = [];
  if (o.role !== "source") lines.push({ metric: "rate-in", operator: o.id, label: "in" });
  if (o.role !== "sink") lines.push({ metric: "rate-out", operator: o.id, label: "out" });
  return (
    <Card title={o.name} note={noteOf(alone(o))} aside={call && !own && <a href={linkTo(routeTo(call))}>Part of {call.name}</a>}>
      <Figures call={own ?? alone(o)} />
      {timeline && <Chart timeline={timeline} lines={lines} format={format.rate} height={130} />}
      <Balance call={own ?? alone(o)} />
      <FunctionMetrics operator={o} />
      {stage && <Subtasks key={stage.id} stage={stage} />}
      {report.calls && <Edges report={report} operators={[o.id]} />}
    </Card>
  );
}

/** Shows a column for each subtask, and the figures of one subtask: the one at the pointer, the chosen one, or the busiest. */
function Subtasks({ stage: { subtasks } }: { stage: Stage }) {
  const [chosen, choose] = useState<number>();
  const [pointed, setPointed] = useState<number>();
  const busiest = subtasks.reduce((best, t, i) => (t.busy > (subtasks[best]?.busy ?? 0) ? i : best), 0);
  const index = pointed ?? chosen ?? busiest;
  const shown = subtasks[index];
  if (!shown) return null;
  const topRate = Math.max(...subtasks.map((t) => t.rate)) || 1;
  const strips = [
    { kind: "busy", label: "Busy", value: format.percent(shown.busy), shares: subtasks.map((t) => t.busy) },
    {
      kind: "backpressured",
      label: "Back-pressured",
      value: format.percent(shown.backpressured),
      shares: subtasks.map((t) => t.backpressured),
    },
    { kind: "records", label: "Records", value: format.rate(shown.rate), shares: subtasks.map((t) => t.rate / topRate) },
  ];
  const point = (event: PointerEvent & { currentTarget: HTMLElement }) => {
    const { left, width } = event.currentTarget.getBoundingClientRect();
    setPointed(Math.min(Math.max(Math.floor(((event.clientX - left) / width) * subtasks.length), 0), subtasks.length - 1));
  };
  return (
    <div class="subtasks">
      <div class="row">
        <h3>{format.plural(subtasks.length, "subtask")} in this stage</h3>
        <label class="note">
          watermark {format.time(shown.watermark)} on subtask{" "}
          <select
            value={pointed ?? chosen ?? ""}
            onChange={(e) => choose(e.currentTarget.value ? Number(e.currentTarget.value) : undefined)}
          >
            <option value="">{busiest} (busiest)</option>
            {[...subtasks.keys()].map((i) => (
              <option key={i} value={i}>
                {i}
              </option>
            ))}
          </select>
        </label>
      </div>
      {strips.map(({ kind, label, value, shares }) => (
        <div key={kind} class="strip-row">
          <span class="note">{label}</span>
          <div
            class={subtasks.length > 48 ? "strip dense" : "strip"}
            onPointerMove={point}
            onPointerLeave={() => setPointed(undefined)}
          >
            {[...shares.entries()].map(([i, share]) => (
              <span key={i} class={i === index ? "cell chosen" : "cell"}>
                <span class={kind} style={{ height: `${100 * share}%` }} />
              </span>
            ))}
          </div>
          <b>{value}</b>
        </div>
      ))}
    </div>
  );
}
