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

export function Lookup({ report }: { report: Report }) {
  const [result, setResult] = useState<{ waiting?: boolean; states?: string; error?: unknown }>({});
  const [chosen, choose] = useState<string>();
  const operators = report.operators.filter((o) => o["readable-states"]);
  const operator = operators.find((o) => o.id === chosen) ?? operators[0];
  if (!operator) return null;
  const submit = async (event: Event & { currentTarget: HTMLFormElement }) => {
    event.preventDefault();
    const form = new FormData(event.currentTarget);
    const query = { key: String(form.get("key")), state: String(form.get("state")), committed: form.has("committed") };
    setResult({ waiting: true });
    try {
      setResult({ states: statesOf(await getKeyState(operator.id, query)) });
    } catch (error) {
      setResult({ error });
    }
  };
  return (
    <Card title="Look up a key" note="Write a string or a number as it is, and a struct as JSON">
      {report.inspection ? (
        <form class="lookup" onSubmit={submit}>
          <select aria-label="Operator" value={operator.id} onChange={(e) => choose(e.currentTarget.value)}>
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
          <button type="submit" disabled={result.waiting}>
            {result.waiting ? "Waiting…" : "Look up"}
          </button>
        </form>
      ) : (
        <InspectionOff />
      )}
      <Problem error={result.error} />
      {result.states === "" && <Empty>The key has no value.</Empty>}
      {result.states && <pre>{result.states}</pre>}
    </Card>
  );
}
