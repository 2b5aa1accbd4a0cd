import { useState } from "preact/hooks";
import type { Operator, Report, Stage } from "./api";
import * as format from "./format";
import { type Box, captionOf, layOut } from "./layout";
import { Badge, Bar, nameOf } from "./parts";
import { linkTo, type Route } from "./route";
import { Viewport } from "./viewport";

/** The graph is laid out once, so another plan needs another key. */
export function Graph({ report, selected }: { report: Report; selected: Route }) {
  const [layout] = useState(() => layOut(report));
  const { width, height } = layout;
  const bottleneck = report.stages.find((s) => s.bottleneck);
  // The diagnosis names the operator if it knows which one takes the stage's time.
  const named = [report.health, ...report.findings].find((f) => f.subtask !== undefined)?.operator;
  const marked = named && bottleneck?.operators.includes(named) ? named : bottleneck?.id;
  const failing = [report.health, ...report.findings].find((f) => f.level === "error" || f.rule === "failed-records")?.operator;
  const focus = layout.operators.get(failing ?? marked ?? selected.operator ?? "");
  return (
    <Viewport width={width} height={height} focus={focus}>
      {report.stages.map((stage) => (
        <div key={stage.id} class={stage.bottleneck ? "stage bottleneck" : "stage"} style={place(layout.stages.get(stage.id))} />
      ))}
      <svg width={width} height={height} aria-hidden="true">
        <marker
          id="arrow"
          viewBox="0 0 8 8"
          refX="7"
          refY="4"
          markerWidth="8"
          markerHeight="8"
          markerUnits="userSpaceOnUse"
          orient="90"
        >
          <path d="M0 0 8 4 0 8z" />
        </marker>
        {report.edges.map((edge) => (
          <path
            key={edge.id}
            class={edge.rate > 0 ? "line" : "line idle"}
            d={layout.edges.get(edge.id)?.path}
            marker-end="url(#arrow)"
          />
        ))}
      </svg>
      {report.stages.map((stage) => (
        <StageHead key={stage.id} stage={stage} box={layout.heads.get(stage.id)} />
      ))}
      {report.operators.map((o) => (
        <Node
          key={o.id}
          operator={o}
          box={layout.operators.get(o.id)}
          selected={o.id === selected.operator}
          mark={o.id === failing ? "failing" : o.id === marked ? "bottleneck" : undefined}
        />
      ))}
      {report.edges.map((edge) => {
        const at = layout.edges.get(edge.id)?.label;
        return (
          <a
            key={edge.id}
            class="edge"
            href={linkTo({ edge: edge.id })}
            aria-current={edge.id === selected.edge}
            title={`Sample the records from ${nameOf(report, edge.from)} to ${nameOf(report, edge.to)}`}
            style={{ left: `${at?.x}px`, top: `${at?.y}px` }}
          >
            <b>{format.rate(edge.rate)}</b> {captionOf(edge)}
          </a>
        );
      })}
    </Viewport>
  );
}

const place = (box?: Box) =>
  box && { left: `${box.left}px`, top: `${box.top}px`, width: `${box.width}px`, height: `${box.height}px` };

function StageHead({ stage, box }: { stage: Stage; box?: Box }) {
  const busy = Math.max(...stage.subtasks.map((t) => t.busy));
  const backpressured = Math.max(...stage.subtasks.map((t) => t.backpressured));
  return (
    <div class="head" style={place(box)} title={`The highest shares among ${format.plural(stage.subtasks.length, "subtask")}`}>
      <div class="row">
        <span>
          busy <b>{format.percent(busy)}</b> · back-pressured <b>{format.percent(backpressured)}</b>
        </span>
        <span>×{stage.subtasks.length}</span>
      </div>
      <Bar parts={{ busy, backpressured: Math.min(backpressured, 1 - busy) }} />
    </div>
  );
}

function Node({
  operator: o,
  box,
  selected,
  mark,
}: {
  operator: Operator;
  box?: Box;
  selected: boolean;
  mark?: "failing" | "bottleneck";
}) {
  const lag = o["watermark-lag"];
  const dropped = [
    o["records-late"] > 0 && `${format.compact(o["records-late"])} late`,
    o["records-skipped"] > 0 && `${format.compact(o["records-skipped"])} skipped`,
  ].filter(Boolean);
  return (
    <a class="node" data-mark={mark} href={linkTo({ operator: o.id })} aria-current={selected} style={place(box)} title={o.name}>
      <span class="row">
        <span class="name">{o.name}</span>
        {mark ? <Badge level={mark === "failing" ? "error" : "warning"}>{mark}</Badge> : <span class="note">{o.kind}</span>}
      </span>
      <span class="row note">
        <span>{lag === undefined ? "no watermark" : `${format.duration(lag)} behind`}</span>
        {dropped.length > 0 && <b class="dropped">{dropped.join(", ")}</b>}
      </span>
    </a>
  );
}
