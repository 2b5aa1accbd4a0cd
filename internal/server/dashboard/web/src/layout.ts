import dagre, { type EdgeLabel, type Graph, type GraphLabel, type NodeLabel } from "@dagrejs/dagre";
import type { Call, Edge, Stage } from "./api";
import { lostRecords } from "./calls";

export interface Box {
  left: number;
  top: number;
  width: number;
  height: number;
}

interface Point {
  x: number;
  y: number;
}

/** Positions in pixels, by id. The box of a stage's first call has the stage's head above it. */
export interface Layout {
  width: number;
  height: number;
  stages: Map<string, Box>;
  heads: Map<string, Box>;
  calls: Map<string, Box>;
  edges: Map<string, { path: string; label?: Point }>;
}

const nodeWidth = 264;
const nodeHeight = 54;
const smallHeight = 38;
/** The style sheet has the same heights of nodes and parts. */
const partHeight = 22;
const headHeight = 40;
const stagePadding = 8;
/** The style sheet has the same limit. */
const maxLabelWidth = 170;

/** Returns the text that follows the rate of an edge. */
export const captionOf = (edge: Edge) => [edge.tag, edge.partition !== "forward" && edge.partition].filter(Boolean).join(" · ");

export const place = (box?: Box) =>
  box && { left: `${box.left}px`, top: `${box.top}px`, width: `${box.width}px`, height: `${box.height}px` };

/** Ids are arbitrary text, and the prefixes keep them apart from each other and from those of dagre. */
const node = (id: string) => `call ${id}`;

const partsHeight = (call: Call, open: string[]) => (open.includes(call.id) ? call.operators.length * partHeight : 0);

/** Estimates the width that a small node needs for its name, its button and its figures. */
function smallWidth(call: Call) {
  const name = 8 * call.name.length + (call.operators.length > 1 ? 38 : 24);
  return Math.min(Math.max(name, lostRecords(call) ? 180 : 120), 240);
}

type Dagre = Graph<GraphLabel, NodeLabel, EdgeLabel>;

/** Runs dagre, and returns a layout that has only the boxes of the calls. */
function arrange(graph: Dagre, calls: Call[]): Layout {
  dagre.layout(graph);
  const { width = 0, height = 0 } = graph.graph();
  const boxes = calls.map(({ id }): [string, Box] => {
    const { x = 0, y = 0, width, height } = graph.node(node(id));
    return [id, { left: x - width / 2, top: y - height / 2, width, height }];
  });
  return { width, height, stages: new Map(), heads: new Map(), calls: new Map(boxes), edges: new Map() };
}

/** Lays out calls that each lie within a stage, from top to bottom. The result does not depend on any figure. */
export function layOutStages(stages: Stage[], calls: Call[], edges: Edge[], open: string[]): Layout {
  const graph: Dagre = new dagre.graphlib.Graph({ compound: true, multigraph: true });
  graph.setGraph({ align: "UL", nodesep: 12, edgesep: 8, ranksep: 20, marginx: 4, marginy: 4 });
  const isHead = (call: Call) => call.operators.includes(call.stage);
  for (const call of calls) {
    if (isHead(call)) graph.setNode(`stage ${call.stage}`, { width: 0, height: 0 });
    graph.setNode(node(call.id), {
      width: nodeWidth,
      height: nodeHeight + partsHeight(call, open) + (isHead(call) ? headHeight : 0),
    });
    graph.setParent(node(call.id), `stage ${call.stage}`);
  }
  for (const edge of edges) {
    const width = Math.min(72 + 7 * captionOf(edge).length, maxLabelWidth);
    graph.setEdge(node(edge.from), node(edge.to), { width, height: 22, labelpos: "c" }, edge.id);
  }
  const layout = arrange(graph, calls);
  for (const { id } of stages) {
    layout.stages.set(id, around(calls.flatMap((call) => (call.stage === id && layout.calls.get(call.id)) || [])));
  }
  const heads = new Map<string, Box>();
  for (const call of calls) {
    const box = layout.calls.get(call.id);
    if (!box || !isHead(call)) continue;
    const head = { ...box, height: headHeight };
    heads.set(call.id, head);
    layout.heads.set(call.stage, head);
    layout.calls.set(call.id, { ...box, top: box.top + headHeight, height: box.height - headHeight });
  }
  for (const edge of edges) {
    const { points = [], x = 0, y = 0 } = graph.edge(node(edge.from), node(edge.to), edge.id);
    const from = layout.calls.get(edge.from);
    const head = heads.get(edge.to);
    const to = head ?? layout.calls.get(edge.to);
    if (!from || !to) continue;
    const start = { x: inside(from, x), y: from.top + from.height };
    const end = { x: inside(to, x), y: to.top - (head ? stagePadding : 0) };
    const between = points.slice(1, -1).filter((p: Point) => p.y === y || (p.y > start.y + 12 && p.y < end.y - 24));
    layout.edges.set(edge.id, { path: curve([start, ...between, end]), label: { x, y } });
  }
  return layout;
}

/**
 * Lays out small nodes from left to right, without stages and without labels on the edges. Jobs with tables
 * have many inputs, and a column has room for more names than a row.
 */
export function layOutCalls(calls: Call[], edges: Edge[], open: string[]): Layout {
  const graph: Dagre = new dagre.graphlib.Graph();
  graph.setGraph({ rankdir: "LR", nodesep: 8, edgesep: 5, ranksep: 40, marginx: 4, marginy: 4 });
  // Each call is in the first column after its inputs, so that the tables of one source are in one column.
  const depths = new Map<string, number>();
  const depthOf = (id: string) => depths.get(id) ?? 0;
  for (const { id } of calls) {
    const inputs = edges.filter((edge) => edge.to === id).map((edge) => edge.from);
    depths.set(id, Math.max(0, ...inputs.map((from) => depthOf(from) + 1)));
  }
  for (const call of calls) {
    const width = Math.max(...calls.filter((other) => depthOf(other.id) === depthOf(call.id)).map(smallWidth));
    graph.setNode(node(call.id), { width, height: smallHeight + partsHeight(call, open) });
  }
  // In this order, dagre tends to put the earlier calls at the top.
  for (const { from, to } of [...edges].reverse()) graph.setEdge(node(from), node(to), { minlen: depthOf(to) - depthOf(from) });
  const layout = arrange(graph, calls);
  const columns = new Map([...layout.calls.values()].map(({ left, width }) => [left + width / 2, width]));
  for (const edge of edges) {
    const from = layout.calls.get(edge.from);
    const to = layout.calls.get(edge.to);
    if (!from || !to) continue;
    // An edge passes each column in a straight line, so that it bends only between the nodes.
    const { points = [] } = graph.edge(node(edge.from), node(edge.to));
    const passed = points.slice(1, -1).filter((p: Point) => columns.has(p.x));
    const between = passed.flatMap(({ x, y }: Point) =>
      [-1, 1].map((side) => ({ x: x + (side * (columns.get(x) ?? 0)) / 2, y })),
    );
    const start = { x: from.left + from.width, y: from.top + smallHeight / 2 };
    layout.edges.set(edge.id, { path: curve([start, ...between, { x: to.left, y: to.top + smallHeight / 2 }], true) });
  }
  return layout;
}

/** Returns the position nearest to x at which an edge may touch the box. */
const inside = (box: Box, x: number) => Math.min(Math.max(x, box.left + 40), box.left + box.width - 40);

function around(boxes: Box[]): Box {
  const left = Math.min(...boxes.map((b) => b.left)) - stagePadding;
  const top = Math.min(...boxes.map((b) => b.top)) - stagePadding;
  const right = Math.max(...boxes.map((b) => b.left + b.width)) + stagePadding;
  const bottom = Math.max(...boxes.map((b) => b.top + b.height)) + stagePadding;
  return { left, top, width: right - left, height: bottom - top };
}

/** Returns an SVG path that passes each point vertically, or else horizontally. */
function curve(points: Point[], horizontal = false): string {
  const segments = points.map((p, i) => {
    const before = points[i - 1];
    if (!before) return `M${p.x},${p.y}`;
    const x = (before.x + p.x) / 2;
    const y = (before.y + p.y) / 2;
    return `C${horizontal ? `${x},${before.y} ${x},${p.y}` : `${before.x},${y} ${p.x},${y}`} ${p.x},${p.y}`;
  });
  return segments.join("");
}
