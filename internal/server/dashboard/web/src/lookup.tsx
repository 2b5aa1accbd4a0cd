import { useState } from "preact/hooks";
import { getKeyState, type Report } from "./api";
import { keepsDigits, parseExactly } from "./exact";
import { Card, Empty, InspectionOff, Problem } from "./parts";

/** Indents the states of a response. */
function statesOf(response: string) {
  const { found, states } = parseExactly(response);
  if (!found) return "";
  return keepsDigits ? JSON.stringify(states, null, 2) : response;
}

/** A lookup, with its outcome once the job has answered. */
interface Result {
  /** Names the operator, the key and the state that were asked for. */
  title: string;
  waiting?: boolean;
  states?: string;
  error?: unknown;
}

export function Lookup({ report }: { report: Report }) {
  const [result, setResult] = useState<Result>();
  const [chosen, choose] = useState<string>();
  const operators = report.operators.filter((o) => o["readable-states"]);
  const operator = operators.find((o) => o.id === chosen) ?? operators[0];
  if (!operator) return null;
  const select = (id: string) => {
    choose(id);
    setResult(undefined);
  };
  const submit = async (event: Event & { currentTarget: HTMLFormElement }) => {
    event.preventDefault();
    const form = new FormData(event.currentTarget);
    const query = { key: String(form.get("key")), state: String(form.get("state")), committed: form.has("committed") };
    const title = `Key ${query.key || '""'} of ${operator.name}${query.state && `, state ${query.state}`}`;
    const asked = { title, waiting: true };
    setResult(asked);
    // The user may have chosen another operator while the answer was on its way.
    const finish = (outcome: Partial<Result>) => setResult((shown) => (shown === asked ? { title, ...outcome } : shown));
    try {
      finish({ states: statesOf(await getKeyState(operator.id, query)) });
    } catch (error) {
      finish({ error });
    }
  };
  return (
    <Card title="Look up a key" note="Write a string or a number as it is, and a struct as JSON">
      {report.inspection ? (
        <form class="lookup" onSubmit={submit}>
          <select aria-label="Operator" value={operator.id} onChange={(e) => select(e.currentTarget.value)}>
            {operators.map((o) => (
              <option key={o.id} value={o.id}>
                {o.name}
              </option>
            ))}
          </select>
          <select key={operator.id} aria-label="State" name="state">
            <option value="">All states</option>
            {operator["readable-states"]?.map((name) => (
              <option key={name}>{name}</option>
            ))}
          </select>
          <input aria-label="Key" name="key" placeholder="Key" autocomplete="off" />
          <label>
            <input type="checkbox" name="committed" /> At the next checkpoint
          </label>
          <button type="submit" disabled={result?.waiting}>
            {result?.waiting ? "Waiting…" : "Look up"}
          </button>
        </form>
      ) : (
        <InspectionOff />
      )}
      {result && <h3>{result.title}</h3>}
      <Problem error={result?.error} />
      {result?.states === "" && <Empty>The key has no value.</Empty>}
      {result?.states && <pre>{result.states}</pre>}
    </Card>
  );
}
