import { useState } from "preact/hooks";
import { type Frame, getProfile, type Operator, type Profile } from "./api";
import * as format from "./format";
import { Card, Empty, InspectionOff, Problem } from "./parts";

const profileDuration = 5000;
const rowHeight = 20;
/** Narrower frames appear only after a zoom. */
const minShare = 0.004;

/** One profile covers all operators, so it outlives the selection of an operator. */
export function useProfiler() {
  const [state, setState] = useState<{ profile?: Profile; taken?: number; error?: unknown; recording?: boolean }>({});
  const record = () => {
    setState({ recording: true });
    getProfile(profileDuration).then(
      (profile) => setState({ profile, taken: Date.now() }),
      (error) => setState({ error }),
    );
  };
  return { ...state, record };
}

export function ProfileCard(props: {
  operator: Operator;
  profiler: ReturnType<typeof useProfiler>;
  allowed: boolean;
  running: boolean;
}) {
  const { profile, taken, error, recording, record } = props.profiler;
  const root = profile?.operators.find((p) => p.operator === props.operator.id)?.root;
  return (
    <Card
      title="CPU profile"
      note={
        profile
          ? `${format.duration(root?.value ?? 0)} of CPU time in ${format.duration(profile.duration)}, at ${format.time(taken)}`
          : "A flame graph of where this operator spends its CPU time"
      }
      aside={
        props.allowed && (
          <button type="button" disabled={recording || !props.running} onClick={record}>
            {recording ? "Recording…" : `Record ${format.age(profileDuration)}`}
          </button>
        )
      }
    >
      {!props.allowed && <InspectionOff />}
      <Problem error={error} />
      {profile && !root?.value && (
        <Empty>The operator used no measurable CPU time. If it is busy, it is waiting for another system.</Empty>
      )}
      {root && root.value > 0 && <Flame key={`${props.operator.id} ${taken}`} root={root} />}
      {profile && profile.other.value > 0 && (
        <details>
          <summary class="note">Outside all operators: {format.duration(profile.other.value)}</summary>
          <Flame key={taken} root={profile.other} />
        </details>
      )}
    </Card>
  );
}

interface Cell {
  /** The frames from the root to this one. */
  stack: Frame[];
  frame: Frame;
  left: number;
  width: number;
}

/** Returns the frames of stack at the full width, and below them the callees of the last one. */
function cellsOf(stack: Frame[]): Cell[] {
  const cells: Cell[] = stack.map((frame, i) => ({ stack: stack.slice(0, i + 1), frame, left: 0, width: 1 }));
  const addCallees = (caller: Cell) => {
    let left = caller.left;
    for (const frame of caller.frame.children) {
      const cell = { stack: [...caller.stack, frame], frame, left, width: (caller.width * frame.value) / caller.frame.value };
      left += cell.width;
      if (cell.width < minShare) continue;
      cells.push(cell);
      addCallees(cell);
    }
  };
  const focus = cells.at(-1);
  if (focus) addCallees(focus);
  return cells;
}

/** Returns a color that depends only on the function's package. Package main has the strongest. */
function colorOf(name: string) {
  const [pkg = ""] = name.split(".");
  if (pkg === "main") return "color-mix(in srgb, var(--orange) 55%, var(--surface))";
  const hue = 130 + ([...pkg].reduce((hash, c) => (31 * hash + c.charCodeAt(0)) % 9973, 0) % 170);
  return `color-mix(in srgb, hsl(${hue} 60% 50%) 26%, var(--surface))`;
}

function Flame({ root }: { root: Frame }) {
  const [stack, zoom] = useState([root]);
  const cells = cellsOf(stack);
  const depth = cells.reduce((most, cell) => Math.max(most, cell.stack.length), 0);
  return (
    <>
      <div class="flame">
        <div style={{ height: `${depth * rowHeight}px` }}>
          {cells.map(({ stack, frame, left, width }) => (
            <button
              key={`${stack.length} ${left}`}
              type="button"
              style={{
                background: colorOf(frame.name),
                left: `${100 * left}%`,
                width: `${100 * width}%`,
                top: `${(stack.length - 1) * rowHeight}px`,
              }}
              title={`${frame.name}\n${format.duration(frame.value)}, ${format.percent(frame.value / root.value)}`}
              onClick={() => zoom(stack)}
            >
              {frame.name}
            </button>
          ))}
        </div>
      </div>
      <p class="note">Callers are above their callees. Select a function to zoom in, or the top row to zoom out.</p>
    </>
  );
}
