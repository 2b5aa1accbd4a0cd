import type { ComponentChildren } from "preact";
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import type { Box } from "./layout";

/** A large graph shrinks to minZoom, and then scrolls. Below compactZoom it shows only names. */
const minZoom = 0.2;
const compactZoom = 0.6;
const maxZoom = 1.5;
const zoomStep = 1.4;
/** These are pixels: the least height of the frame, and the space below it. */
const minHeight = 360;
const bottomMargin = 28;

/** Shows a canvas that fits the window until the user zooms. The box of focus is kept in view. */
export function Viewport(props: { width: number; height: number; focus?: Box; children: ComponentChildren }) {
  const { width, height, focus } = props;
  const frame = useRef<HTMLDivElement>(null);
  const [roomX, setRoomX] = useState(width);
  const [roomY, setRoomY] = useState(height);
  const [chosen, choose] = useState<number>();
  // This runs after every render, because the findings above the frame come and go.
  useLayoutEffect(() => {
    const element = frame.current;
    if (!element) return;
    const measure = () => {
      setRoomX(element.offsetWidth);
      setRoomY(Math.max(Math.floor(innerHeight - element.getBoundingClientRect().top - scrollY) - bottomMargin, minHeight));
    };
    measure();
    addEventListener("resize", measure);
    return () => removeEventListener("resize", measure);
  });
  const zoom = Math.min(Math.max(chosen ?? Math.min((roomX - 2) / width, (roomY - 2) / height, 1), minZoom), maxZoom);
  useLayoutEffect(() => {
    const element = frame.current;
    if (!element || !focus) return;
    element.scrollTo(
      (focus.left + focus.width / 2) * zoom - element.clientWidth / 2,
      (focus.top + focus.height / 2) * zoom - element.clientHeight / 2,
    );
  }, [focus, zoom]);
  return (
    <div class="viewport">
      <div class="zoom">
        <button type="button" aria-label="Zoom in" onClick={() => choose(zoom * zoomStep)}>
          +
        </button>
        <button type="button" aria-label="Zoom out" onClick={() => choose(zoom / zoomStep)}>
          −
        </button>
        <button type="button" onClick={() => choose(undefined)}>
          Fit
        </button>
      </div>
      <div class="graph" ref={frame} style={{ maxHeight: `${roomY}px` }}>
        <div
          class={zoom < compactZoom ? "canvas compact" : "canvas"}
          style={{ width: `${width}px`, height: `${height}px`, zoom }}
        >
          {props.children}
        </div>
      </div>
    </div>
  );
}
