import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { messageOf, type Outcome, type Report, stopJob, takeCheckpoint, takeSavepoint, UnknownOutcome } from "./api";
import { type Level, LevelIcon } from "./parts";

/** The progress or the result of an operation. */
export interface Notice {
  level: Level;
  text: string;
  path?: string;
  /** The id of the job to which the operation was sent. Each process has its own. */
  job: string;
  /** True if the operation has stopped the job. */
  stopped?: boolean;
}

export function NoticeBar({ notice, dismiss }: { notice?: Notice; dismiss: () => void }) {
  return (
    <div role="status">
      {notice && (
        <div class={`notice ${notice.level}`}>
          <LevelIcon level={notice.level} />
          <p>
            {notice.text} {notice.path && <code class="path">{notice.path}</code>}
          </p>
          <button type="button" class="quiet" onClick={dismiss}>
            Dismiss
          </button>
        </div>
      )}
    </div>
  );
}

type Success = Omit<Notice, "level" | "job">;

export function Actions({ report, enabled, show }: { report: Report; enabled: boolean; show: (notice: Notice) => void }) {
  const notify = (notice: Omit<Notice, "job">) => show({ ...notice, job: report.jid });
  const [dialog, setDialog] = useState<"savepoint" | "stop">();
  const [busy, setBusy] = useState(false);
  const [typed, setTyped] = useState<string>();
  const directory = typed ?? report["savepoint-directory"];

  async function run(noun: string, progress: string, operation: Promise<Outcome>, done: (o: Outcome) => Success) {
    setBusy(true);
    notify({ level: "info", text: progress });
    try {
      const outcome = await operation;
      const failure = outcome["failure-cause"]?.["stack-trace"];
      if (failure === undefined) notify({ level: "ok", ...done(outcome) });
      else if (outcome.location)
        notify({ level: "warning", text: `${failure}. The savepoint is complete:`, path: outcome.location });
      else throw new Error(failure);
    } catch (error) {
      const cause = messageOf(error);
      if (error instanceof UnknownOutcome)
        notify({ level: "warning", text: `The ${noun} has begun, but only the job's log has its result: ${cause}` });
      else notify({ level: "error", text: `The ${noun} failed: ${cause}` });
    }
    setBusy(false);
  }
  const checkpoint = () =>
    run("checkpoint", "Taking a checkpoint…", takeCheckpoint(report.jid), (o) => ({
      text: `Checkpoint ${o.checkpointId} is complete.`,
    }));
  const savepoint = () =>
    run("savepoint", "Taking a savepoint…", takeSavepoint(report.jid, directory.trim()), (o) => ({
      text: "The savepoint is complete:",
      path: o.location,
    }));
  const stop = (drain: boolean) =>
    run("stop", "Stopping the job…", stopJob(report.jid, directory.trim(), drain), (o) => ({
      text: "The job has stopped. Its savepoint:",
      path: o.location,
      stopped: true,
    }));

  const disabled = !enabled || busy;
  return (
    <>
      <button type="button" disabled={disabled} onClick={checkpoint}>
        Checkpoint
      </button>
      <button type="button" disabled={disabled} onClick={() => setDialog("savepoint")}>
        Savepoint…
      </button>
      <button type="button" class="danger" disabled={disabled} onClick={() => setDialog("stop")}>
        Stop…
      </button>
      {dialog && (
        <SavepointDialog
          job={report.name}
          stop={dialog === "stop"}
          directory={directory}
          setDirectory={setTyped}
          confirm={dialog === "stop" ? stop : savepoint}
          closed={() => setDialog(undefined)}
        />
      )}
    </>
  );
}

function SavepointDialog(props: {
  job: string;
  stop: boolean;
  directory: string;
  setDirectory: (directory: string) => void;
  confirm: (drain: boolean) => void;
  closed: () => void;
}) {
  const dialog = useRef<HTMLDialogElement>(null);
  const [drain, setDrain] = useState(false);
  useLayoutEffect(() => dialog.current?.showModal(), []);
  const close = () => dialog.current?.close();
  const submit = (event: Event) => {
    event.preventDefault();
    close();
    props.confirm(drain);
  };
  return (
    <dialog ref={dialog} onClose={props.closed} aria-labelledby="dialog-title">
      <form onSubmit={submit}>
        <h2 id="dialog-title">{props.stop ? `Stop ${props.job}?` : "Take a savepoint"}</h2>
        <p class="note">
          {props.stop
            ? "The job takes a savepoint, commits its output and exits. This page cannot start it again."
            : "The job keeps running. The savepoint remains until you delete it."}
        </p>
        <label class="field">
          Directory
          <input required spellcheck={false} value={props.directory} onInput={(e) => props.setDirectory(e.currentTarget.value)} />
          <span class="note">A path on the job's machine, or a URL such as s3://bucket/savepoints.</span>
        </label>
        {props.stop && (
          <label class="choice">
            <input type="checkbox" checked={drain} onChange={(e) => setDrain(e.currentTarget.checked)} />
            <span>
              Drain first
              <span class="note">
                Fires all open windows and event timers, also those that are incomplete. Drain only if the job will not be
                resumed.
              </span>
            </span>
          </label>
        )}
        <div class="buttons">
          <button type="button" onClick={close}>
            Cancel
          </button>
          <button type="submit" class={props.stop ? "primary danger" : "primary"}>
            {props.stop ? (drain ? "Drain and stop" : "Stop the job") : "Take the savepoint"}
          </button>
        </div>
      </form>
    </dialog>
  );
}
