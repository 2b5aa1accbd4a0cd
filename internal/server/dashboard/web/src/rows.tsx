import { useState } from "preact/hooks";
import { getRows, type Report, type RowsQuery } from "./api";
import { isObject, keepsDigits, parseExactly } from "./exact";
import { Card, Empty, InspectionOff, Problem, Table } from "./parts";
import { usePoll } from "./poll";

const rowsPerPage = 20;
/** A map with more entries, or rows with more fields, get one column. */
const maxFields = 12;
const maxCell = 200;

interface Page {
  rows: { key: unknown; value: unknown }[];
  next?: string;
}

function textOf(value: unknown) {
  const text = typeof value === "string" ? value : (JSON.stringify(value) ?? "");
  return text.length > maxCell ? `${text.slice(0, maxCell)}…` : text;
}

/** Gives each field of the keys or the values a column, if they are objects. */
function columnsOf(title: string, values: unknown[]): { title: string; cell: (value: unknown) => string }[] {
  const fields = values.every(isObject) ? [...new Set(values.flatMap((v) => Object.keys(v)))] : [];
  if (fields.length === 0 || fields.length > maxFields) return [{ title, cell: textOf }];
  return fields.map((field) => ({ title: `${title}.${field}`, cell: (v) => textOf((v as Record<string, unknown>)[field]) }));
}

/** A long text takes several lines, so that it leaves room for the other columns. */
const wrapped = (kind: "key" | "value", text: string) => <span class={`wrapped ${kind}`}>{text}</span>;

/** Names the table and the keys that were asked for. */
const titleOf = (table: string, { from, prefix, descending }: RowsQuery) =>
  [`Rows of ${table}`, from && `from the key ${from}`, prefix && `with the prefix ${prefix}`, descending && "descending"]
    .filter(Boolean)
    .join(", ");

function PageTable({ rows }: Page) {
  const keys = columnsOf(
    "Key",
    rows.map((r) => r.key),
  );
  const values = columnsOf(
    "Row",
    rows.map((r) => r.value),
  );
  return (
    <Table
      columns={[...keys, ...values].map((c) => c.title)}
      rows={rows.map((r) => ({
        key: JSON.stringify(r.key),
        cells: [...keys.map((c) => wrapped("key", c.cell(r.key))), ...values.map((c) => wrapped("value", c.cell(r.value)))],
      }))}
    />
  );
}

/** Shows one page, which follows the table. cursors has the cursor of each page after the first, up to this one. */
function Pages({ operator, query, live }: { operator: string; query: RowsQuery; live: boolean }) {
  const [cursors, setCursors] = useState<string[]>([]);
  const cursor = cursors.at(-1);
  const { data, error } = usePoll(
    cursor ?? "",
    live,
    async (): Promise<Page> => parseExactly(await getRows(operator, { ...query, cursor })),
  );
  const next = data?.next;
  return (
    <>
      {live ? <Problem error={error} /> : <p class="note">The rows are not updated until the job answers again.</p>}
      {data?.rows.length === 0 && <Empty>The table has no rows here.</Empty>}
      {data && data.rows.length > 0 && <PageTable rows={data.rows} />}
      <div class="lookup">
        <button type="button" disabled={!cursor || !live} onClick={() => setCursors(cursors.slice(0, -1))}>
          Previous page
        </button>
        <button type="button" disabled={!next || !live} onClick={() => next && setCursors([...cursors, next])}>
          Next page
        </button>
      </div>
    </>
  );
}

export function Rows({ report, live }: { report: Report; live: boolean }) {
  const [chosen, choose] = useState<string>();
  const [shown, show] = useState<RowsQuery>();
  const tables = report.operators.filter((o) => o.served);
  const table = tables.find((o) => o.id === chosen) ?? tables[0];
  if (!table) return null;
  const keyFields = table["key-fields"];
  const select = (id: string) => {
    choose(id);
    show(undefined);
  };
  const submit = (event: Event & { currentTarget: HTMLFormElement }) => {
    event.preventDefault();
    const form = new FormData(event.currentTarget);
    const text = (name: string) => String(form.get(name) ?? "") || undefined;
    show({ from: text("from"), prefix: text("prefix"), descending: form.has("descending"), limit: rowsPerPage });
  };
  return (
    <Card title="Browse a table" note={keepsDigits ? "Each page is one consistent state" : "This browser rounds large numbers"}>
      {report.inspection ? (
        <form class="lookup" onSubmit={submit}>
          <select aria-label="Table" value={table.id} onChange={(e) => select(e.currentTarget.value)}>
            {tables.map((o) => (
              <option key={o.id} value={o.id}>
                {o.name}
              </option>
            ))}
          </select>
          <input key={`from ${table.id}`} aria-label="Lowest" name="from" placeholder="Lowest key" autocomplete="off" />
          {keyFields && (
            <input
              key={`prefix ${table.id}`}
              aria-label="Prefix"
              name="prefix"
              placeholder={`Prefix: [${keyFields.join(", ")}]`}
              title="A JSON array with the values of the key's first fields"
              autocomplete="off"
            />
          )}
          <label>
            <input type="checkbox" name="descending" /> Descending
          </label>
          <button type="submit">Show rows</button>
        </form>
      ) : (
        <InspectionOff />
      )}
      {shown && <h3>{titleOf(table.name, shown)}</h3>}
      {shown && <Pages key={JSON.stringify(shown)} operator={table.id} query={shown} live={live} />}
    </Card>
  );
}
