// The small components that several views share.
import type { ComponentChildren } from "preact";
import { type Finding, messageOf, type Report } from "./api";
import type { Polled } from "./poll";

export type Level = Finding["level"];

export const nameOf = (report: Report, id: string) => report.operators.find((o) => o.id === id)?.name ?? id;

const symbols: Record<string, string> = {
  ok: "M8 1a7 7 0 1 0 0 14A7 7 0 0 0 8 1zM7 11.2 3.9 8.1 5 7l2 2 4-4 1.1 1.1z",
  info: "M8 1a7 7 0 1 0 0 14A7 7 0 0 0 8 1zM7.2 4h1.6v1.6H7.2zm0 3h1.6v5H7.2z",
  warning: "M8 1 .2 14.5h15.6zM7.2 6h1.6v4.2H7.2zm0 5.3h1.6v1.6H7.2z",
  error: "M5 1 1 5v6l4 4h6l4-4V5l-4-4zm.6 3.5L8 6.9l2.4-2.4 1.1 1.1L9.1 8l2.4 2.4-1.1 1.1L8 9.1l-2.4 2.4-1.1-1.1L6.9 8 4.5 5.6z",
};

/** Each level has its own shape, so that color is not the only sign. */
export function LevelIcon({ level }: { level: Level }) {
  return (
    <svg class={`icon ${level}`} viewBox="0 0 16 16" role="img" aria-label={level}>
      <path d={symbols[level] ?? symbols.info} fill-rule="evenodd" />
    </svg>
  );
}

export function Badge({ level, children }: { level?: Level; children: ComponentChildren }) {
  return <span class={`badge ${level ?? ""}`}>{children}</span>;
}

export function Card(props: { title: ComponentChildren; note?: string; aside?: ComponentChildren; children: ComponentChildren }) {
  return (
    <section class="card">
      <header>
        <div>
          <h2>{props.title}</h2>
          {props.note && <p class="note">{props.note}</p>}
        </div>
        {props.aside}
      </header>
      {props.children}
    </section>
  );
}

export function Figure({ label, value, note }: { label: string; value: string; note?: string }) {
  return (
    <div class="figure">
      <dt>{label}</dt>
      <dd>{value}</dd>
      {note && <dd class="note">{note}</dd>}
    </div>
  );
}

export function Empty({ children }: { children: ComponentChildren }) {
  return <p class="empty">{children}</p>;
}

export function Problem({ error }: { error: unknown }) {
  return error ? <p class="problem">{messageOf(error)}</p> : null;
}

/** Renders polled data, and the error of the last request unless the whole job is gone. */
export function Loaded<T>(props: { polled: Polled<T>; live: boolean; children: (data: T) => ComponentChildren }) {
  const { data, error } = props.polled;
  const absent = props.live ? "Loading…" : "This view was not loaded while the job was reachable.";
  return (
    <>
      {props.live && <Problem error={error} />}
      {data === undefined ? <Empty>{absent}</Empty> : props.children(data)}
    </>
  );
}

/** A horizontal bar of consecutive parts. Each has a class and a share from 0 to 1. */
export function Bar({ parts }: { parts: Record<string, number> }) {
  return (
    <span class="bar" aria-hidden="true">
      {Object.entries(parts).map(([kind, share]) => (
        <span key={kind} class={kind} style={{ width: `${100 * (share || 0)}%` }} />
      ))}
    </span>
  );
}

export function Legend({ entries }: { entries: Record<string, string> }) {
  return (
    <ul class="legend">
      {Object.entries(entries).map(([kind, label]) => (
        <li key={kind}>
          <span class={`swatch ${kind}`} />
          {label}
        </li>
      ))}
    </ul>
  );
}

/** A table. A column whose title begins with ">" is aligned to the right. */
export function Table({ columns, rows }: { columns: string[]; rows: { key: string | number; cells: ComponentChildren[] }[] }) {
  const align = (column: string) => (column.startsWith(">") ? "number" : undefined);
  return (
    <div class="table">
      <table>
        <thead>
          <tr>
            {columns.map((column) => (
              <th key={column} class={align(column)}>
                {column.replace(">", "")}
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {rows.map(({ key, cells }) => (
            <tr key={key}>
              {columns.map((column, i) => (
                <td key={column} class={align(column)}>
                  {cells[i]}
                </td>
              ))}
            </tr>
          ))}
        </tbody>
      </table>
    </div>
  );
}

export function InspectionOff() {
  return <Empty>Samples, profiles and key lookups are not available on Flink. Run the job in one process to get them.</Empty>;
}
