// A call is what the job's program has added in one step: one operator, or several, such as a join of tables.
import type { Call, Edge, Operator, Report } from "./api";
import * as format from "./format";
import type { Level } from "./parts";
import type { Route } from "./route";

/** Returns an operator as a call of its own. */
export const alone = (operator: Operator): Call => ({ ...operator, operators: [operator.id] });

export const callsOf = (report: Report): Call[] => report.calls ?? report.operators.map(alone);

export const partsOf = (report: Report, call: Call) => report.operators.filter((o) => call.operators.includes(o.id));

/** Returns the route to a call, or to its operator if it has only one. */
export const routeTo = (call: Call): Route => (call.operators.length > 1 ? { call: call.id } : { operator: call.operators[0] });

/** Reports whether a call has parts in several stages, so that the graph cannot show stages as boxes. */
export const spansStages = (report: Report) =>
  (report.calls ?? []).some((call) => partsOf(report, call).some((o) => o.stage !== call.stage));

/** Returns the id of each operator's call. */
export const owners = (calls: Call[]) => new Map(calls.flatMap((call) => call.operators.map((id) => [id, call.id])));

/** Returns the edges between calls, with the ids of those calls as their ends. */
export function edgesBetween(report: Report): Edge[] {
  const owner = owners(callsOf(report));
  return report.edges
    .map((edge) => ({ ...edge, from: owner.get(edge.from) ?? edge.from, to: owner.get(edge.to) ?? edge.to }))
    .filter((edge) => edge.from !== edge.to);
}

/** Returns a call, the calls from which it is computed, and those that are computed from it. */
export function lineage(edges: Edge[], call: string): Set<string> {
  const follow = (near: "from" | "to", far: "from" | "to") => {
    const reached = new Set([call]);
    for (const id of reached) for (const edge of edges) if (edge[near] === id) reached.add(edge[far]);
    return [...reached];
  };
  return new Set([...follow("from", "to"), ...follow("to", "from")]);
}

/** Returns the highest shares of time among the subtasks of the stages that have one of the operators. */
export function sharesOf(report: Report, operators: string[]) {
  const subtasks = report.stages.filter((s) => s.operators.some((id) => operators.includes(id))).flatMap((s) => s.subtasks);
  return {
    busy: Math.max(...subtasks.map((t) => t.busy)),
    backpressured: Math.max(...subtasks.map((t) => t.backpressured)),
  };
}

/** Returns a text such as "3 late, 1 skipped", which is empty if no record is affected. */
export const lostRecords = (call: Call) =>
  Object.entries({ late: call["records-late"], skipped: call["records-skipped"] })
    .flatMap(([how, n]) => (n ? `${format.compact(n)} ${how}` : []))
    .join(", ");

/** What is wrong with an operator. */
export interface Mark {
  operator: string;
  kind: "failing" | "bottleneck" | "warning";
  level: Level;
  summary?: string;
}

/** Returns the marks of the job, the most important first. */
export function marksOf(report: Report): Mark[] {
  const findings = [report.health, ...report.findings];
  const marks: Mark[] = [];
  for (const { operator, level, rule, summary } of findings) {
    if (operator && (level === "error" || rule === "failed-records"))
      marks.push({ operator, kind: "failing", level: "error", summary });
  }
  const stage = report.stages.find((s) => s.bottleneck);
  if (stage) {
    // The diagnosis names the operator if it knows which one takes the stage's time.
    const named = findings.find((f) => f.subtask !== undefined && stage.operators.includes(f.operator ?? ""));
    marks.push({ operator: named?.operator ?? stage.id, kind: "bottleneck", level: "warning", summary: named?.summary });
  }
  for (const { operator, level, summary } of findings) {
    if (operator && level === "warning") marks.push({ operator, kind: "warning", level, summary });
  }
  return marks;
}

/** Returns the most important mark among the parts of a call. */
export const markOf = (marks: Mark[], call: Call) => marks.find((m) => call.operators.includes(m.operator));
