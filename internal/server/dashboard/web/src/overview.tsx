import { useEffect, useRef, useState } from "preact/hooks";
import type { Call, Report } from "./api";
import { CallCard } from "./call";
import { callsOf, routeTo, spansStages } from "./calls";
import { ProfileCard, useProfiler } from "./flame";
import { Graph } from "./graph";
import type { Timeline } from "./history";
import { OperatorCard } from "./operator";
import { Card, Empty, Legend } from "./parts";
import { linkTo, type Route } from "./route";
import { SampleCard } from "./sample";

/** A graph of more calls than this has a search field. Without stages, it takes the whole width until a selection. */
const fewCalls = 16;

/** Shows the graph, and beside it the selected call, operator or edge. */
export function Overview({
  report,
  route,
  timeline,
  live,
}: {
  report: Report;
  route: Route;
  timeline?: Timeline;
  live: boolean;
}) {
  // The default selection does not follow the diagnosis, so that the panel never changes by itself.
  const [suspect] = useState(report.health.operator);
  const profiler = useProfiler();
  const wanted = route.edge ?? route.call ?? route.operator;
  const panel = usePanelInView(wanted && linkTo(route));
  const calls = callsOf(report);
  const flat = spansStages(report);
  const wide = flat && calls.length > fewCalls;
  const first = calls.find((c) => c.operators.includes(suspect ?? "")) ?? calls[0];
  if (!first) return <Empty>The job does not report its graph at the moment.</Empty>;
  const find = (by: Route) => ({
    edge: report.edges.find((e) => e.id === by.edge),
    call: calls.find((c) => c.id === by.call),
    operator: report.operators.find((o) => o.id === by.operator),
  });
  const chosen = Object.values(find(route)).some(Boolean);
  const { edge, call, operator } = find(wanted || wide ? route : routeTo(first));
  const running = live && report.state === "RUNNING";
  return (
    <div class={`columns${flat ? " uneven" : ""}${wide ? " wide" : ""}`}>
      <Card
        title="Job graph"
        note={
          flat
            ? "Select a node for its details and edges, or + for its parts."
            : "Select an operator for its details, or a rate for live records."
        }
        aside={
          <>
            {calls.length > fewCalls && <Search calls={calls} />}
            <Legend entries={{ busy: "busy", backpressured: "back-pressured" }} />
            {flat && chosen && (
              <a class="note" href={linkTo({ view: "graph" })}>
                Clear the selection
              </a>
            )}
          </>
        }
      >
        <Graph
          key={`${calls.length} ${report.stages.map((s) => s.subtasks.length)}`}
          report={report}
          selected={{ call: call?.id, operator: operator?.id, edge: edge?.id }}
          picked={chosen}
        />
      </Card>
      {(wanted || call || operator) && (
        <div class="panel" ref={panel}>
          {wanted && !chosen && (
            <Card title="Not found">
              <Empty>
                This job has no {route.edge ? "edge" : "operator"} <code>{wanted}</code>. Select one in the graph.
              </Empty>
            </Card>
          )}
          {edge && <SampleCard key={edge.id} report={report} edge={edge} running={running} />}
          {call && <CallCard report={report} call={call} />}
          {operator && <OperatorCard report={report} operator={operator} timeline={timeline} />}
          {operator && <ProfileCard operator={operator} profiler={profiler} allowed={report.inspection} running={running} />}
        </div>
      )}
    </div>
  );
}

/** Returns the reference for the panel. If the panel is below the graph, as in a narrow window, a selection scrolls to it. */
function usePanelInView(selection?: string) {
  const panel = useRef<HTMLDivElement>(null);
  useEffect(() => {
    const element = panel.current;
    const graph = element?.previousElementSibling;
    if (!selection || !element || !graph) return;
    const reveal = () => {
      const besideGraph = element.getBoundingClientRect().left >= graph.getBoundingClientRect().right;
      if (!besideGraph) element.scrollIntoView({ block: "start" });
    };
    // A click on what is already selected does not change the route.
    const revealAgain = ({ target }: Event) => {
      if (target instanceof Element && target.closest("a")?.hash === selection) reveal();
    };
    reveal();
    graph.addEventListener("click", revealAgain);
    return () => graph.removeEventListener("click", revealAgain);
  }, [selection]);
  return panel;
}

/** Selects the call whose name is entered, or else the first one whose name contains the text. */
function Search({ calls }: { calls: Call[] }) {
  const select = (event: Event & { currentTarget: HTMLInputElement }) => {
    const text = event.currentTarget.value.trim();
    const call = calls.find((c) => c.name === text) ?? calls.find((c) => c.name.toLowerCase().includes(text.toLowerCase()));
    if (text && call) location.hash = linkTo(routeTo(call));
  };
  return (
    <>
      <input class="search" type="search" list="calls" aria-label="Find a node" placeholder="Find a node" onChange={select} />
      <datalist id="calls">
        {calls.map((c) => (
          <option key={c.id} value={c.name} />
        ))}
      </datalist>
    </>
  );
}
