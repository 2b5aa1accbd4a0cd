import type { Attempt } from "./api";
import * as format from "./format";
import { Badge, Card, Empty, type Level } from "./parts";

const levels: Record<string, Level> = { running: "ok", failed: "error" };

export function Attempts({ attempts, now }: { attempts: Attempt[]; now: number }) {
  if (attempts.length === 0) return <Empty>This process has not tried to run the job yet.</Empty>;
  return (
    <div class="panel">
      {attempts.map((a) => (
        <Card
          key={a.started < 0 ? a.ended : a.started}
          title={
            <>
              {a.started < 0 ? "Earlier attempt" : `Attempt ${a.number || "without a number"}`}{" "}
              <Badge level={levels[a.state] ?? "info"}>{a.state}</Badge>
            </>
          }
          note={
            a.started < 0
              ? "Flink keeps only its error"
              : [
                  `Started at ${format.time(a.started)}`,
                  `${a.ended ? "ended after" : "running for"} ${format.duration(Math.max((a.ended ?? now) - a.started, 0))}`,
                  a.restored ? `restored ${a.restored}` : "no snapshot restored",
                ].join(" · ")
          }
        >
          {a.failures.map((failure) => (
            <div key={failure.time} class="failure">
              <p class="note">
                {format.time(failure.time)}
                {failure.region && " · only one region was restarted"}
              </p>
              {failure.record && <pre class="problem">Record: {failure.record}</pre>}
              <pre class="problem">{failure.message}</pre>
            </div>
          ))}
        </Card>
      ))}
    </div>
  );
}
