import { useState } from "preact/hooks";
import { type Edge, getSample, type Report, type Sample } from "./api";
import * as format from "./format";
import { Card, Empty, InspectionOff, nameOf, Problem, Table } from "./parts";
import { usePoll } from "./poll";

const recordsPerRequest = 10;
const wait = 2000;
const recordsKept = 100;

/** The newest records first. Each has a number that is unique within the card. */
interface Tail {
  type: string;
  records: (Sample["records"][number] & { number: number })[];
}

export function SampleCard({ report, edge, running }: { report: Report; edge: Edge; running: boolean }) {
  const [paused, setPaused] = useState(false);
  const active = report.inspection && running && !paused;
  const { data, error } = usePoll(edge.id, active, async (previous?: Tail): Promise<Tail> => {
    const sample = await getSample(edge.id, recordsPerRequest, wait);
    const older = previous?.records ?? [];
    const added = sample.records.map((record, i) => ({ ...record, number: (older[0]?.number ?? 0) + i + 1 })).reverse();
    return { type: sample.type || (previous?.type ?? ""), records: added.concat(older).slice(0, recordsKept) };
  });
  const idle = paused ? "Paused." : "The job is not running.";
  return (
    <Card
      title={`${nameOf(report, edge.from)} → ${nameOf(report, edge.to)}`}
      note={["A live sample, the newest record first", data?.type].filter(Boolean).join(" · ")}
      aside={
        report.inspection && (
          <button type="button" onClick={() => setPaused(!paused)}>
            {paused ? "Resume" : "Pause"}
          </button>
        )
      }
    >
      {active && <Problem error={error} />}
      {!report.inspection && <InspectionOff />}
      {report.inspection && !data?.records.length && <Empty>{active ? "Waiting for a record on this edge…" : idle}</Empty>}
      {data && data.records.length > 0 && (
        <div class="sample">
          <Table
            columns={["Event time", ">Subtask", "Record"]}
            rows={data.records.map((r) => ({
              key: r.number,
              cells: [
                format.time(r["event-time"]),
                r.subtask,
                <pre key="text">{r.truncated ? `${r.text}… (truncated)` : r.text}</pre>,
              ],
            }))}
          />
        </div>
      )}
    </Card>
  );
}
