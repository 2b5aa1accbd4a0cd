import type { Report } from "./api";
import { Chart } from "./chart";
import * as format from "./format";
import type { Timeline } from "./history";
import { Lookup } from "./lookup";
import { Bar, Card, Empty, Table } from "./parts";
import { linkTo } from "./route";

export function State({ report, timeline }: { report: Report; timeline?: Timeline }) {
  const stateful = report.operators.filter((o) => (o["state-bytes"] ?? o["memory-bytes"]) !== undefined);
  if (stateful.length === 0)
    return <Empty>The size of the state is known once a checkpoint of a stateful operator has completed.</Empty>;
  const total = report.totals["state-bytes"] ?? 0;
  const budget = report.totals["memory-budget"];
  const memory = format.bytes(report.totals["memory-bytes"] ?? 0) + (budget ? ` of ${format.bytes(budget)}` : "");
  const rows = stateful
    .map((operator) => ({ operator, size: operator["state-bytes"] ?? 0 }))
    .sort((a, b) => b.size - a.size)
    .map(({ operator, size }) => ({
      key: operator.id,
      cells: [
        <a key="name" href={linkTo({ operator: operator.id })}>
          {operator.name}
        </a>,
        operator.kind,
        format.bytes(operator["state-bytes"]),
        format.bytes(operator["memory-bytes"]),
        <Bar key="bar" parts={{ records: size / Math.max(total, 1) }} />,
      ],
    }));
  const lines = stateful
    .filter((o) => o["state-bytes"])
    .map((o) => ({ metric: "state-bytes" as const, operator: o.id, label: o.name }));
  return (
    <div class="grid">
      <Card
        title="State per operator"
        note={`${format.bytes(total)} stored in the last completed checkpoint; ${memory} of memory in use${"flink-dashboard" in report ? " in the fullest worker" : ""}`}
      >
        <Table columns={["Operator", "Kind", ">Stored", ">In memory", ""]} rows={rows} />
      </Card>
      <Card title="State over time">
        {timeline && <Chart timeline={timeline} lines={lines} format={format.bytes} height={240} />}
      </Card>
      <Lookup report={report} />
    </div>
  );
}
