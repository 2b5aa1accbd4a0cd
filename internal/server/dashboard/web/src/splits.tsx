import { useState } from "preact/hooks";
import type { Report } from "./api";
import * as format from "./format";
import { Badge, Bar, Card, Empty, nameOf, Table } from "./parts";

const firstRows = 50;

export function Splits({ report }: { report: Report }) {
  const [all, showAll] = useState(false);
  const { splits, "splits-omitted": omitted } = report;
  const most = Math.max(...splits.map((s) => s.pending ?? 0), 1);
  const rows = splits.slice(0, all ? undefined : firstRows).map((s) => ({
    key: `${s.source} ${s.id} ${s.subtask}`,
    cells: [
      <>
        <code>{s.id}</code> {s["holds-event-time"] && <Badge level="info">lowest watermark</Badge>}
      </>,
      nameOf(report, s.source),
      s.subtask,
      format.time(s.watermark),
      format.duration(s.watermark === undefined ? undefined : Math.max(report.time - s.watermark, 0)),
      format.count(s.pending),
      <Bar key="bar" parts={{ records: (s.pending ?? 0) / most }} />,
    ],
  }));
  return (
    <Card
      title="Lag per split"
      note="A split is a part of a source, such as a partition. Only the slowest split of each subtask shows its watermark."
    >
      {splits.length === 0 ? (
        <Empty>No split reports its lag or its watermark.</Empty>
      ) : (
        <Table columns={["Split", "Source", ">Subtask", ">Watermark", ">Watermark lag", ">Pending records", ""]} rows={rows} />
      )}
      {rows.length < splits.length && (
        <button type="button" onClick={() => showAll(true)}>
          Show {format.plural(splits.length, "split")}
        </button>
      )}
      {omitted > 0 && <p class="note">Not listed: {format.plural(omitted, "split")} with less lag.</p>}
    </Card>
  );
}
