import type { ComponentChildren } from "preact";
import { useEffect, useState } from "preact/hooks";
import { Actions, type Notice, NoticeBar } from "./actions";
import { type Finding, getAttempts, getSnapshots, getStatus, HttpError, messageOf, type Report } from "./api";
import { Attempts } from "./attempts";
import { Charts } from "./charts";
import { Checkpoints } from "./checkpoints";
import * as format from "./format";
import { Health, Totals } from "./health";
import { extendTimeline } from "./history";
import { Overview } from "./overview";
import { Badge, Empty, type Level, Loaded } from "./parts";
import { type Polled, usePoll } from "./poll";
import { linkTo, useRoute } from "./route";
import { Splits } from "./splits";
import { State } from "./state";
import { ThemeButton } from "./theme";
import { TokenForm } from "./token";

const views = {
  graph: "Graph",
  charts: "Charts",
  splits: "Splits",
  state: "State",
  checkpoints: "Checkpoints",
  attempts: "Attempts",
};
const endedRules = ["finished", "suspended", "canceled", "failed"];
const stateLevels: Record<string, Level> = { RUNNING: "ok", RESTARTING: "error", FAILED: "error" };

/** A single failed request does not mean that the job is gone. */
const goneAfterFailures = 2;

export function App() {
  const [logins, setLogins] = useState(0);
  const [notice, setNotice] = useState<Notice>();
  // Polling continues after a refusal, because the job's next process may accept the page.
  const status = usePoll(String(logins), true, getStatus);
  const unauthorized = status.error instanceof HttpError && status.error.status === 401;

  const report = unauthorized ? undefined : status.data;
  const live = status.failures < goneAfterFailures;
  const current = live && !status.overdue;
  const ownNotice = notice?.job === report?.jid ? notice : undefined;
  const health = current ? report?.health : live ? overdueFinding(status) : goneFinding(status, ownNotice?.stopped === true);
  const title = [health?.summary.split(":")[0], report?.name, "Weir"].filter(Boolean).join(" · ");
  useEffect(() => {
    document.title = title;
  }, [title]);

  return (
    <>
      <Header report={report} live={current}>
        {report && <Actions report={report} enabled={live && report.state === "RUNNING"} show={setNotice} />}
      </Header>
      <main>
        {unauthorized && <TokenForm submitted={() => setLogins(logins + 1)} />}
        {!unauthorized && !health && <Empty>Connecting…</Empty>}
        {!unauthorized && health && <Health health={health} findings={current && report ? report.findings : []} />}
        <NoticeBar notice={ownNotice} dismiss={() => setNotice(undefined)} />
        {report && <Job key={report.jid} report={report} live={live} current={current} />}
      </main>
    </>
  );
}

/** Describes a job whose answer is overdue. */
function overdueFinding({ received }: Polled<Report>): Finding {
  const figures = received ? `the figures below are ${format.age(Date.now() - received)} old` : "the job has sent no figures yet";
  const advice = "The job's process may be frozen or overloaded, or the network may be slow. This page keeps asking.";
  return { level: "warning", rule: "overdue", summary: `No answer: ${figures}`, advice };
}

/** Describes a job whose server does not answer. stopped is true if this page has stopped it. */
function goneFinding({ data, received, error }: Polled<Report>, stopped: boolean): Finding {
  const cause = error instanceof HttpError ? ` The last answer: ${messageOf(error)}.` : "";
  const reconnects = "This page reconnects when the job answers again.";
  if (!data || !received) {
    return { level: "error", rule: "gone", summary: "Unreachable: the job does not answer", advice: reconnects + cause };
  }
  const age = format.age(Date.now() - received);
  const advice = `The figures below are ${age} old. ${reconnects}`;
  if (stopped) return { level: "info", rule: "stopped", summary: "Stopped: the job has ended with a savepoint", advice };
  if (endedRules.includes(data.health.rule)) return { ...data.health, advice };
  return {
    level: "error",
    rule: "gone",
    summary: `Gone: the job has not answered for ${age}`,
    advice: `Its process has ended or cannot be reached. ${advice}${cause}`,
  };
}

function Header({ report, live, children }: { report?: Report; live: boolean; children: ComponentChildren }) {
  const icon = document.querySelector<HTMLLinkElement>("link[rel=icon]")?.href;
  return (
    <header class="top">
      <img src={icon} alt="Weir" width="28" height="28" />
      <h1>{report?.name ?? "Weir"}</h1>
      {report && (
        <Badge level={live ? (stateLevels[report.state] ?? "info") : undefined}>
          {live ? report.state.toLowerCase() : "no answer"}
        </Badge>
      )}
      {report && live && report.started > 0 && (
        <span class="note">
          up {format.age(report.time - report.started)} · {report.attempt > 0 && `attempt ${report.attempt} · `}
          {format.plural(report.restarts, "restart")}
        </span>
      )}
      {report?.["flink-dashboard"] && (
        <span class="note">
          on <a href={report["flink-dashboard"]}>Flink</a>, which delays the figures by some seconds
        </span>
      )}
      <div class="buttons">
        {children}
        <ThemeButton />
      </div>
    </header>
  );
}

/**
 * Shows one process of the job. It polls only for the open view, and keeps the data of the others. live is false once
 * the job is gone, and current already when its answer is overdue.
 */
function Job({ report, live, current }: { report: Report; live: boolean; current: boolean }) {
  const route = useRoute();
  const view = route.view && Object.hasOwn(views, route.view) ? route.view : "graph";
  const charted = view === "charts" || view === "state" || (view === "graph" && !route.edge);
  const timeline = usePoll("", live && charted, extendTimeline);
  const snapshots = usePoll("", live && view === "checkpoints", getSnapshots);
  const attempts = usePoll("", live && view === "attempts", getAttempts);
  return (
    <div class={current ? "job" : "job stale"}>
      <Totals report={report} />
      <nav aria-label="Views">
        {Object.entries(views).map(([id, label]) => (
          <a key={id} href={linkTo({ view: id })} aria-current={id === view ? "page" : undefined}>
            {label}
          </a>
        ))}
      </nav>
      {view === "graph" && <Overview report={report} route={route} timeline={timeline.data} live={live} />}
      {view === "charts" && (
        <Loaded polled={timeline} live={live}>
          {(data) => <Charts report={report} timeline={data} />}
        </Loaded>
      )}
      {view === "splits" && <Splits report={report} />}
      {view === "state" && <State report={report} timeline={timeline.data} live={live} />}
      {view === "checkpoints" && (
        <Loaded polled={snapshots} live={live}>
          {(data) => <Checkpoints report={report} snapshots={data.snapshots} live={live} />}
        </Loaded>
      )}
      {view === "attempts" && (
        <Loaded polled={attempts} live={live}>
          {(data) => <Attempts now={report.time} attempts={data.attempts} />}
        </Loaded>
      )}
    </div>
  );
}
