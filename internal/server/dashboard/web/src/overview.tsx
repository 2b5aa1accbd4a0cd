import { useState } from "preact/hooks";
import type { Report } from "./api";
import { ProfileCard, useProfiler } from "./flame";
import { Graph } from "./graph";
import type { Timeline } from "./history";
import { OperatorCard } from "./operator";
import { Card, Empty, Legend } from "./parts";
import type { Route } from "./route";
import { SampleCard } from "./sample";

/** Shows the graph, and beside it the selected operator or edge. */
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
  const edge = report.edges.find((e) => e.id === route.edge);
  const operator = edge ? undefined : (report.operators.find((o) => o.id === (route.operator ?? suspect)) ?? report.operators[0]);
  const running = live && report.state === "RUNNING";
  if (report.operators.length === 0) return <Empty>The job does not report its graph at the moment.</Empty>;
  return (
    <div class="columns">
      <Card
        title="Job graph"
        note="Select an operator for its details, or a rate for live records."
        aside={<Legend entries={{ busy: "busy", backpressured: "back-pressured" }} />}
      >
        <Graph
          key={report.stages.map((s) => s.subtasks.length).join()}
          report={report}
          selected={{ operator: operator?.id, edge: edge?.id }}
        />
      </Card>
      <div class="panel">
        {edge && <SampleCard key={edge.id} report={report} edge={edge} running={running} />}
        {operator && <OperatorCard report={report} operator={operator} timeline={timeline} />}
        {operator && (
          <ProfileCard
            operator={operator}
            profiler={profiler}
            allowed={report.inspection}
            onFlink={"flink-dashboard" in report}
            running={running}
          />
        )}
      </div>
    </div>
  );
}
