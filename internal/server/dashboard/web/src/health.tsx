import type { Finding, Report } from "./api";
import * as format from "./format";
import { Figure, LevelIcon } from "./parts";
import { linkTo } from "./route";

/** Renders the names in backquotes as code. All parts remain text. */
function Sentence({ text }: { text: string }) {
  return <>{text.split("`").map((part, i) => (i % 2 ? <code key={part}>{part}</code> : part))}</>;
}

function OperatorLink({ finding }: { finding: Finding }) {
  return finding.operator ? <a href={linkTo({ operator: finding.operator })}>Show the operator →</a> : null;
}

export function Health({ health, findings }: { health: Finding; findings: Finding[] }) {
  return (
    <section class={`health ${health.level}`} aria-label="Health">
      <LevelIcon level={health.level} />
      <div>
        <p class="summary">
          <Sentence text={health.summary} />
        </p>
        {(health.advice || health.operator) && (
          <p class="advice">
            <Sentence text={health.advice ?? ""} /> <OperatorLink finding={health} />
          </p>
        )}
        {findings.map((finding) => (
          <details key={`${finding.rule} ${finding.operator}`}>
            <summary>
              <LevelIcon level={finding.level} /> <Sentence text={finding.summary} />
            </summary>
            <p class="advice">
              <Sentence text={finding.advice || "The other views have the details."} /> <OperatorLink finding={finding} />
            </p>
          </details>
        ))}
      </div>
    </section>
  );
}

export function Totals({ report }: { report: Report }) {
  const { totals, "last-checkpoint": last } = report;
  const lag = totals["watermark-lag"];
  const dropped = totals["records-late"] + totals["records-skipped"];
  return (
    <dl class="totals">
      <Figure
        label="Records in"
        value={format.rate(totals["rate-in"])}
        note={`${format.compact(totals["records-in"])} in total`}
      />
      <Figure
        label="Records out"
        value={format.rate(totals["rate-out"])}
        note={`${format.compact(totals["records-out"])} in total`}
      />
      <Figure
        label="Pending"
        value={format.count(totals.pending)}
        note={totals.pending === undefined ? "not reported" : "records to read"}
      />
      <Figure
        label="Watermark lag"
        value={format.duration(lag)}
        note={lag === undefined ? "no watermark" : `at ${format.time(totals.watermark)}`}
      />
      <Figure
        label="Late or skipped"
        value={format.compact(dropped)}
        note={`${format.compact(totals["records-late"])} late, ${format.compact(totals["records-skipped"])} skipped`}
      />
      <Figure
        label="Last checkpoint"
        value={last ? `${format.age(report.time - last.completed)} ago` : "–"}
        note={last ? `${format.bytes(last.bytes)} in ${format.duration(last.duration)}` : "none yet"}
      />
    </dl>
  );
}
