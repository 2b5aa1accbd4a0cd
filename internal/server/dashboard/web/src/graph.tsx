import { useEffect, useMemo, useState } from "preact/hooks";
import type { Report, Stage } from "./api";
import { callsOf, edgesBetween, lineage, lostRecords, marksOf, owners, sharesOf, spansStages } from "./calls";
import * as format from "./format";
import { type Box, captionOf, layOutCalls, layOutStages, place } from "./layout";
import { Node } from "./node";
import { Bar, nameOf } from "./parts";
import { linkTo, type Route } from "./route";
import { Viewport } from "./viewport";

/**
 * Shows a node for each call, within the box of its stage unless a call spans several stages. The graph is
 * laid out only when a call opens, closes or begins to lose records, so another plan needs another key. picked
 * is true if the user has made the selection. In a graph without stages, the calls that are unrelated to it then fade.
 */
export function Graph({ report, selected, picked }: { report: Report; selected: Route; picked: boolean }) {
  const calls = callsOf(report);
  const edges = edgesBetween(report);
  const owner = owners(calls);
  const [flat] = useState(() => spansStages(report));
  const [open, setOpen] = useState<string[]>([]);
  const lossy = flat ? calls.filter(lostRecords).length : 0;
  const layout = useMemo(
    () => (flat ? layOutCalls(calls, edges, open) : layOutStages(report.stages, calls, edges, open)),
    [open, lossy],
  );
  const { width, height } = layout;

  const chosen = selected.call ?? owner.get(selected.operator ?? report.edges.find((e) => e.id === selected.edge)?.to ?? "");
  // A link to a part opens its call.
  useEffect(() => {
    const hasParts = calls.some((c) => c.id === chosen && c.operators.length > 1);
    if (selected.operator && chosen && hasParts && !open.includes(chosen)) setOpen([...open, chosen]);
  }, [selected.operator]);
  const [toggled, setToggled] = useState<{ id: string; chosen?: string }>();
  const toggle = (id: string) => {
    setOpen(open.includes(id) ? open.filter((other) => other !== id) : [...open, id]);
    setToggled({ id, chosen });
  };

  const marks = marksOf(report);
  const marked = owner.get(marks[0]?.operator ?? "");
  const touched = toggled && toggled.chosen === chosen ? toggled.id : undefined;
  const focus = layout.calls.get(touched ?? (picked ? chosen : (marked ?? chosen)) ?? "");
  const related = flat && picked && chosen ? lineage(edges, chosen) : undefined;
  const faded = (...ids: string[]) => related !== undefined && !ids.every((id) => related.has(id));
  const stages = flat ? [] : report.stages;
  return (
    <Viewport width={width} height={height} focus={focus} picked={picked ? chosen : undefined} flat={flat}>
      {stages.map((stage) => (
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
          orient={flat ? 0 : 90}
        >
          <path d="M0 0 8 4 0 8z" />
        </marker>
        {edges.map((edge) => (
          <path
            key={edge.id}
            class={`line${edge.rate > 0 ? "" : " idle"}${faded(edge.from, edge.to) ? " faded" : related ? " related" : ""}`}
            d={layout.edges.get(edge.id)?.path}
            marker-end="url(#arrow)"
          />
        ))}
      </svg>
      {stages.map((stage) => (
        <StageHead key={stage.id} report={report} stage={stage} box={layout.heads.get(stage.id)} />
      ))}
      {calls.map((call) => (
        <Node
          key={call.id}
          report={report}
          call={call}
          box={layout.calls.get(call.id)}
          marks={marks}
          selected={selected}
          small={flat}
          faded={faded(call.id)}
          open={open.includes(call.id)}
          toggle={() => toggle(call.id)}
        />
      ))}
      {edges.map((edge) => {
        const at = layout.edges.get(edge.id)?.label;
        return (
          at && (
            <a
              key={edge.id}
              class="edge"
              href={linkTo({ edge: edge.id })}
              aria-current={edge.id === selected.edge}
              title={`Sample the records from ${nameOf(report, edge.from)} to ${nameOf(report, edge.to)}`}
              style={{ left: `${at.x}px`, top: `${at.y}px` }}
            >
              <b>{format.rate(edge.rate)}</b> <span>{captionOf(edge)}</span>
            </a>
          )
        );
      })}
    </Viewport>
  );
}

function StageHead({ report, stage, box }: { report: Report; stage: Stage; box?: Box }) {
  const { busy, backpressured } = sharesOf(report, [stage.id]);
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
