import type { Call, Report } from "./api";
import { alone, lostRecords, markOf, marksOf, partsOf, routeTo, sharesOf } from "./calls";
import * as format from "./format";
import { captionOf } from "./layout";
import { FunctionMetrics } from "./metrics";
import { Badge, Card, Figure, nameOf, Table } from "./parts";
import { linkTo } from "./route";

/** Shows the figures of a call that has several operators, and those of each of them. */
export function CallCard({ report, call }: { report: Report; call: Call }) {
  const marks = marksOf(report);
  const rows = partsOf(report, call).map((o) => {
    const { busy, backpressured } = sharesOf(report, [o.id]);
    const mark = markOf(marks, alone(o));
    const name = (
      <>
        <a href={linkTo({ operator: o.id })}>{o.name}</a> {mark && <Badge level={mark.level}>{mark.kind}</Badge>}{" "}
        <b class="dropped">{lostRecords(alone(o))}</b>
      </>
    );
    return { key: o.id, cells: [name, format.percent(busy), format.percent(backpressured), format.bytes(o["state-bytes"])] };
  });
  return (
    <Card title={call.name} note={noteOf(call)}>
      <Figures call={call} />
      <Balance call={call} />
      <Table columns={["Part", ">Busy", ">Back-pr.", ">State"]} rows={rows} />
      {partsOf(report, call).map((o) => (
        <FunctionMetrics key={o.id} operator={o} />
      ))}
      <Edges report={report} operators={call.operators} />
    </Card>
  );
}

export const noteOf = (call: Call) =>
  [call.kind, call.id !== call.name && `id ${call.id}`, call.site].filter(Boolean).join(" · ");

export function Figures({ call: c }: { call: Call }) {
  return (
    <dl class="figures">
      {c.rows !== undefined && <Figure label="Rows" value={format.count(c.rows)} />}
      <Figure label="In" value={format.rate(c.role === "source" ? undefined : c["rate-in"])} />
      <Figure label="Out" value={format.rate(c.role === "sink" ? undefined : c["rate-out"])} />
      <Figure label="Watermark" value={format.time(c.watermark)} />
      <Figure label="State" value={format.bytes(c["state-bytes"])} />
      {c["memory-bytes"] !== undefined && <Figure label="In memory" value={format.bytes(c["memory-bytes"])} />}
      <Figure label="Late" value={format.compact(c["records-late"])} />
      <Figure label="Skipped" value={format.compact(c["records-skipped"])} />
    </dl>
  );
}

/** Lists what has become of the records since the start, with the advice for each reason and the explanation of the rest. */
export function Balance({ call: c }: { call: Call }) {
  const b = c.outcomes;
  if (!b) return null;
  const row = (label: string, n: number) => ({ key: label, cells: [label, format.count(n)] });
  const second = b["second-in"] ?? 0;
  const twoInputs = second > 0 || b.pairs !== undefined;
  const inputs = twoInputs
    ? [row("in, first input", b["records-in"] - second), row("in, second input", second)]
    : [row("in", b["records-in"])];
  const reasons = (b.reasons ?? []).map((r) => {
    const label = (
      <>
        {r.text} <Badge level={r.class === "intended" ? undefined : "warning"}>{r.class}</Badge>
        <p class="note" style={{ whiteSpace: "normal" }}>
          {r.advice}
        </p>
      </>
    );
    return { key: r.reason, cells: [label, format.count(r.records)] };
  });
  const rows = [
    ...(c.role === "source" ? [] : inputs),
    row("out", b["records-out"]),
    ...(b.pairs === undefined ? [] : [row("pairs", b.pairs)]),
    ...reasons,
  ];
  return (
    <div class="balance">
      <Table columns={["Since the start", ">Records"]} rows={rows} />
      {b.explanation && <p class="note explanation">{b.explanation}</p>}
    </div>
  );
}

/** Lists the edges that enter or leave a set of operators. Each rate is a link to live records. */
export function Edges({ report, operators }: { report: Report; operators: string[] }) {
  const list = (direction: string, near: "from" | "to", far: "from" | "to") =>
    report.edges
      .filter((edge) => operators.includes(edge[near]) && !operators.includes(edge[far]))
      .map((edge) => {
        // An operator of another call stands for that call.
        const call = report.calls?.find((c) => c.operators.includes(edge[far]) && !c.operators.includes(edge[near]));
        const other = (
          <>
            {direction}{" "}
            <a href={linkTo(call ? routeTo(call) : { operator: edge[far] })}>{call?.name ?? nameOf(report, edge[far])}</a>
          </>
        );
        const rate = (
          <a
            href={linkTo({ edge: edge.id })}
            title={`Sample the records ${direction} ${call?.name ?? nameOf(report, edge[far])}`}
          >
            {format.rate(edge.rate)}
          </a>
        );
        return { key: edge.id, cells: [other, captionOf(edge), rate] };
      });
  return <Table columns={["Edge", "", ">Live records"]} rows={[...list("from", "to", "from"), ...list("to", "from", "to")]} />;
}
