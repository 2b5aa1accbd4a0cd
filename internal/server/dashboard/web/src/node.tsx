import type { Call, Report } from "./api";
import { alone, lostRecords, type Mark, markOf, partsOf, routeTo, sharesOf } from "./calls";
import * as format from "./format";
import { type Box, place } from "./layout";
import { Badge, Bar, LevelIcon } from "./parts";
import { linkTo, type Route } from "./route";

interface Props {
  report: Report;
  call: Call;
  box?: Box;
  marks: Mark[];
  selected: Route;
  /** A small node is outside the box of a stage, and shows the shares of time itself. */
  small: boolean;
  faded: boolean;
  open: boolean;
  toggle: () => void;
}

/** Shows a call with the problems of all its parts, and lists the parts while it is open. */
export function Node({ report, call, box, marks, selected, small, faded, open, toggle }: Props) {
  const mark = markOf(marks, call);
  const current = call.id === selected.call || call.operators.includes(selected.operator ?? "");
  return (
    <div class={faded && !mark ? "call faded" : "call"} style={place(box)}>
      <a
        class="node"
        data-mark={mark?.kind}
        href={linkTo(routeTo(call))}
        aria-current={current}
        title={[`${call.name} (${call.kind})`, lostRecords(call), mark?.summary].filter(Boolean).join("\n")}
      >
        {small ? <SmallFace report={report} call={call} mark={mark} /> : <Face call={call} mark={mark} />}
      </a>
      {call.operators.length > 1 && (
        <button type="button" class="toggle" aria-expanded={open} aria-label={`Parts of ${call.name}`} onClick={toggle}>
          {open ? "−" : "+"}
        </button>
      )}
      {open &&
        partsOf(report, call).map((o) => {
          const own = markOf(marks, alone(o));
          return (
            <a key={o.id} class="part" href={linkTo({ operator: o.id })} aria-current={o.id === selected.operator} title={o.name}>
              <span class="name">{o.name.startsWith(`${call.id}-`) ? `…${o.name.slice(call.id.length)}` : o.name}</span>
              {own && <LevelIcon level={own.level} />}
            </a>
          );
        })}
    </div>
  );
}

const rowsText = (call: Call) =>
  call.rows === undefined ? undefined : `${format.compact(call.rows)} row${call.rows === 1 ? "" : "s"}`;

function Face({ call, mark }: { call: Call; mark?: Mark }) {
  const lag = call["watermark-lag"];
  const lost = lostRecords(call);
  return (
    <>
      <span class="row">
        <span class="name">{call.name}</span>
        {mark ? <Badge level={mark.level}>{mark.kind}</Badge> : <span class="note">{call.kind}</span>}
      </span>
      <span class="row note">
        <span>{rowsText(call) ?? (lag === undefined ? "no watermark" : `${format.duration(lag)} behind`)}</span>
        {lost && <b class="dropped">{lost}</b>}
      </span>
    </>
  );
}

function SmallFace({ report, call, mark }: { report: Report; call: Call; mark?: Mark }) {
  const { busy, backpressured } = sharesOf(report, call.operators);
  const lost = lostRecords(call);
  const rate = call["rate-out"];
  return (
    <>
      <span class="row">
        <span class="name">{call.name}</span>
        {mark && <LevelIcon level={mark.level} />}
      </span>
      <span class="row note">
        {call.rows === undefined ? <span>{call.kind}</span> : <span class="count">{rowsText(call)}</span>}
        {lost ? <b class="dropped">{lost}</b> : rate > 0 && <span class="count">{format.rate(Math.ceil(rate))}</span>}
      </span>
      <Bar parts={{ busy: Math.min(busy, 1 - backpressured), backpressured }} />
    </>
  );
}
