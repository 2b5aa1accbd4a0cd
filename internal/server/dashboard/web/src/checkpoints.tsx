import { useState } from "preact/hooks";
import type { Report, Snapshot } from "./api";
import * as format from "./format";
import { Badge, Bar, Card, Empty, Figure, Legend, type Level, nameOf, Problem, Table } from "./parts";

const levels: Record<string, Level> = { completed: "ok", failed: "error" };
const titleOf = (s: Snapshot) => `${s.savepoint ? "Savepoint" : "Checkpoint"} ${s.id}`;
/** The number alone is ambiguous, because an attempt can reuse that of a snapshot that failed before it. */
const keyOf = (s: Snapshot) => `${s.id} ${s.triggered}`;

/** A snapshot that was in progress at the last answer of a job that is gone has an unknown result. */
const stateOf = (s: Snapshot, live: boolean) => (s.state === "in progress" && !live ? "result unknown" : s.state);

function kindOf(s: Snapshot) {
  if (s.state !== "completed") return s.state === "failed" ? "failed" : "pending";
  return s.savepoint ? "savepoint" : "completed";
}

export function Checkpoints({ report, snapshots, live }: { report: Report; snapshots: Snapshot[]; live: boolean }) {
  const [chosen, choose] = useState<Snapshot>();
  const interval = report["checkpoint-interval"];
  const schedule = interval > 0 ? `A checkpoint every ${format.duration(interval)}.` : "Periodic checkpoints are off.";
  // A selected snapshot remains after it has left the list.
  const shown = chosen ? (snapshots.find((s) => keyOf(s) === keyOf(chosen)) ?? chosen) : snapshots[0];
  if (!shown) return <Empty>This process has taken no checkpoint yet. {schedule}</Empty>;
  const longest = Math.max(...snapshots.map((s) => s.duration), 1);
  const failed = snapshots.filter((s) => s.state === "failed");
  return (
    <div class="panel">
      <Card
        title="Checkpoints and savepoints"
        note={`${schedule} The height of a bar is its duration, up to ${format.duration(longest)}. The newest is on the right.`}
        aside={
          <Legend entries={{ completed: "completed", savepoint: "S savepoint", failed: "× failed", pending: "in progress" }} />
        }
      >
        <div class="snapshots">
          {snapshots.map((s) => (
            <button
              key={keyOf(s)}
              type="button"
              aria-pressed={keyOf(s) === keyOf(shown)}
              aria-label={`${titleOf(s)}, ${stateOf(s, live)}`}
              title={`${titleOf(s)}, ${stateOf(s, live)}, ${format.duration(s.duration)}`}
              onClick={() => choose(s)}
            >
              {s.state === "failed" ? "×" : s.savepoint && "S"}
              <span class={kindOf(s)} style={{ height: `${4 + (64 * s.duration) / longest}px` }} />
            </button>
          ))}
        </div>
      </Card>
      <Details report={report} snapshot={shown} live={live} follow={chosen && (() => choose(undefined))} />
      {failed.length > 0 && (
        <Card title="Failures">
          <Table
            columns={["Snapshot", "Triggered", "Cause"]}
            rows={failed.map((s) => ({
              key: keyOf(s),
              cells: [titleOf(s), format.time(s.triggered), <pre key="cause">{s.failure}</pre>],
            }))}
          />
        </Card>
      )}
    </div>
  );
}

function Details({
  report,
  snapshot: s,
  live,
  follow,
}: {
  report: Report;
  snapshot: Snapshot;
  live: boolean;
  follow?: () => void;
}) {
  const total = Math.max(...s.stages.map(({ slowest: p }) => (p ? p.wait + p.freeze + p.write : 0)), 0.001);
  const rows = s.stages.map(({ stage, acknowledged, subtasks, bytes, slowest: p }) => ({
    key: stage,
    cells: [
      nameOf(report, stage),
      `${acknowledged} of ${subtasks}`,
      format.bytes(bytes),
      p?.subtask ?? "–",
      format.duration(p?.wait),
      format.duration(p?.freeze),
      format.duration(p?.write),
      p && <Bar key="bar" parts={{ wait: p.wait / total, freeze: p.freeze / total, write: p.write / total }} />,
    ],
  }));
  return (
    <Card
      title={
        <>
          {titleOf(s)} <Badge level={levels[s.state] ?? "info"}>{stateOf(s, live)}</Badge>
        </>
      }
      note={s.path}
      aside={
        follow && (
          <button type="button" onClick={follow}>
            Follow the newest
          </button>
        )
      }
    >
      <Problem error={s.failure} />
      <dl class="figures">
        <Figure label="Triggered" value={format.time(s.triggered)} />
        <Figure label="Duration" value={format.duration(s.duration)} />
        <Figure label="Written" value={format.bytes(s.bytes)} />
        <Figure label="Full size" value={format.bytes(s["full-bytes"])} />
        <Figure label="Acknowledged" value={`${s.acknowledged} of ${s.subtasks}`} />
      </dl>
      <Table
        columns={["Stage", ">Acknowledged", ">Written", ">Slowest subtask", ">Wait", ">Freeze", ">Write", "Phases"]}
        rows={rows}
      />
      <Legend
        entries={{ wait: "wait for the barrier", freeze: "freeze the state and flush the sinks", write: "write the state" }}
      />
    </Card>
  );
}
