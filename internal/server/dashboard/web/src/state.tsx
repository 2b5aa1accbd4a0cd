import type { Report } from "./api";
import { callsOf, routeTo } from "./calls";
import { Chart } from "./chart";
import * as format from "./format";
import type { Timeline } from "./history";
import { Lookup } from "./lookup";
import { Bar, Card, Empty, Table } from "./parts";
import { linkTo } from "./route";
import { Rows } from "./rows";

export function State({ report, timeline, live }: { report: Report; timeline?: Timeline; live: boolean }) {
  const stateful = callsOf(report).filter((o) => (o["state-bytes"] ?? o["memory-bytes"]) !== undefined);
  if (stateful.length === 0)
    return <Empty>The size of the state is known once a checkpoint of a stateful operator has completed.</Empty>;
  const total = report.totals["state-bytes"] ?? 0;
  const stored = report["last-checkpoint"]
    ? `${format.bytes(total)} stored in the last completed checkpoint`
    : "This process has completed no checkpoint";
  const budget = report.totals["memory-budget"];
  const memory = format.bytes(report.totals["memory-bytes"] ?? 0) + (budget ? ` of ${format.bytes(budget)}` : "");
  const hasRows = stateful.some((call) => call.rows !== undefined);
  const rows = stateful
    .map((call) => ({ call, size: call["state-bytes"] ?? 0 }))
    .sort((a, b) => b.size - a.size)
    .map(({ call, size }) => ({
      key: call.id,
      cells: [
        <a key="name" href={linkTo(routeTo(call))}>
          {call.name}
        </a>,
        call.kind,
        ...(hasRows ? [format.count(call.rows)] : []),
        format.bytes(call["state-bytes"]),
        format.bytes(call["memory-bytes"]),
        <Bar key="bar" parts={{ records: size / Math.max(total, 1) }} />,
      ],
    }));
  const lines = report.operators
    .filter((o) => o["state-bytes"])
    .map((o) => ({ metric: "state-bytes" as const, operator: o.id, label: o.name }));
  return (
    <div class="grid">
      <Card
        title="State per operator"
        note={`${stored}; ${memory} of memory in use${"flink-dashboard" in report ? " in the fullest worker" : ""}`}
      >
        <Table columns={["Operator", "Kind", ...(hasRows ? [">Rows"] : []), ">Stored", ">In memory", ""]} rows={rows} />
      </Card>
      <Card title="State over time" note={report.calls && "Each part of a call has its own line"}>
        {timeline && <Chart timeline={timeline} lines={lines} format={format.bytes} height={240} />}
      </Card>
      <Rows report={report} live={live} />
      <Lookup report={report} />
    </div>
  );
}
