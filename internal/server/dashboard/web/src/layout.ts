import dagre from "@dagrejs/dagre";
import type { Edge, Report } from "./api";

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

/** Positions in pixels, by id. The box of a stage's first operator has the stage's head above it. */
export interface Layout {
  width: number;
  height: number;
  stages: Map<string, Box>;
  heads: Map<string, Box>;
  operators: Map<string, Box>;
  edges: Map<string, { path: string; label: Point }>;
}

const nodeWidth = 264;
const nodeHeight = 54;
const headHeight = 40;
const stagePadding = 8;
/** The style sheet has the same limit. */
const maxLabelWidth = 170;

/** Returns the text that follows the rate of an edge. */
export const captionOf = (edge: Edge) => [edge.tag, edge.partition !== "forward" && edge.partition].filter(Boolean).join(" · ");

/** Lays out the graph from top to bottom. The result depends only on the job's plan. */
export function layOut(report: Report): Layout {
  const graph = new dagre.graphlib.Graph({ compound: true, multigraph: true });
  graph.setGraph({ align: "UL", nodesep: 12, edgesep: 8, ranksep: 20, marginx: 4, marginy: 4 });
  // Ids are arbitrary text, and the prefixes keep them apart from each other and from those of dagre.
  const node = (id: string) => `operator ${id}`;
  for (const stage of report.stages) {
    graph.setNode(`stage ${stage.id}`, {});
    for (const id of stage.operators) {
      graph.setNode(node(id), { width: nodeWidth, height: nodeHeight + (id === stage.id ? headHeight : 0) });
      graph.setParent(node(id), `stage ${stage.id}`);
    }
  }
  for (const edge of report.edges) {
    const width = Math.min(72 + 7 * captionOf(edge).length, maxLabelWidth);
    graph.setEdge(node(edge.from), node(edge.to), { width, height: 22, labelpos: "c" }, edge.id);
  }
  dagre.layout(graph);

  const { width = 0, height = 0 } = graph.graph();
  const layout: Layout = { width, height, stages: new Map(), heads: new Map(), operators: new Map(), edges: new Map() };
  for (const stage of report.stages) {
    const boxes = stage.operators.map((id) => {
      const { x = 0, y = 0, height } = graph.node(node(id));
      const box = { left: x - nodeWidth / 2, top: y - height / 2, width: nodeWidth, height };
      if (id === stage.id) layout.heads.set(id, { ...box, height: headHeight });
      layout.operators.set(id, { ...box, top: box.top + height - nodeHeight, height: nodeHeight });
      return box;
    });
    layout.stages.set(stage.id, around(boxes));
  }
  for (const edge of report.edges) {
    const { points = [], x = 0, y = 0 } = graph.edge(node(edge.from), node(edge.to), edge.id);
    const from = layout.operators.get(edge.from);
    const head = layout.heads.get(edge.to);
    const to = head ?? layout.operators.get(edge.to);
    if (!from || !to) continue;
    const start = { x: inside(from, x), y: from.top + from.height };
    const end = { x: inside(to, x), y: to.top - (head ? stagePadding : 0) };
    const between = points.slice(1, -1).filter((p: Point) => p.y === y || (p.y > start.y + 12 && p.y < end.y - 24));
    layout.edges.set(edge.id, { path: curve([start, ...between, end]), label: { x, y } });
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

/** Returns an SVG path that passes each point vertically. */
function curve(points: Point[]): string {
  const segments = points.map((p, i) => {
    const before = points[i - 1];
    if (!before) return `M${p.x},${p.y}`;
    const middle = (before.y + p.y) / 2;
    return `C${before.x},${middle} ${p.x},${middle} ${p.x},${p.y}`;
  });
  return segments.join("");
}
