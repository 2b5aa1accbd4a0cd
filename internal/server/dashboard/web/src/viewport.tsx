import type { ComponentChildren } from "preact";
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import type { Box } from "./layout";

/** A large graph shrinks to minZoom, and then scrolls, unless the user asks for all of it. Below compactZoom it shows only names. */
const minZoom = 0.2;
const compactZoom = 0.6;
/** Below tinyZoom the rate of an edge would be less than 4 pixels high, and only hide the edge. */
const tinyZoom = 0.3;
/** A flat graph has no room for larger names, so it shrinks below readableZoom only on request. */
const readableZoom = 0.8;
const maxZoom = 1.5;
const zoomStep = 1.4;
/** These are pixels: the least height of the frame, the space above a flat graph, and the space below any. */
const minHeight = 360;
const flatTop = 90;
const bottomMargin = 28;

/** Shows a canvas that fits the window until the user zooms. The box of focus is kept in view. */
export function Viewport(props: { width: number; height: number; focus?: Box; flat: boolean; children: ComponentChildren }) {
  const { width, height, focus, flat } = props;
  const frame = useRef<HTMLDivElement>(null);
  const [roomX, setRoomX] = useState(width);
  const [roomY, setRoomY] = useState(height);
  const [chosen, choose] = useState<number | "fit">();
  // This runs after every render, because the findings above the frame come and go.
  useLayoutEffect(() => {
    const element = frame.current;
    if (!element) return;
    const measure = () => {
      setRoomX(element.offsetWidth);
      // A flat graph, or one that is too high for minZoom, may be as high as the window, once the page is scrolled to it.
      const top = flat || height * minZoom > minHeight ? flatTop : element.getBoundingClientRect().top + scrollY;
      setRoomY(Math.max(Math.floor(innerHeight - top) - bottomMargin, minHeight));
    };
    measure();
    addEventListener("resize", measure);
    return () => removeEventListener("resize", measure);
  });
  const fit = Math.min((roomX - 2) / width, (roomY - 2) / height, 1);
  const wanted = chosen === "fit" ? fit : (chosen ?? Math.max(fit, flat ? readableZoom : minZoom));
  const zoom = Math.min(Math.max(wanted, Math.min(fit, minZoom)), maxZoom);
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
        <button type="button" onClick={() => choose("fit")}>
          Fit
        </button>
      </div>
      <div class="graph" ref={frame} style={{ maxHeight: `${roomY}px` }}>
        <div
          class={`canvas ${flat ? "flat" : "staged"}${zoom < compactZoom ? " compact" : ""}${zoom < tinyZoom ? " tiny" : ""}`}
          style={{ width: `${width}px`, height: `${height}px`, zoom, "--pixel": `${1 / Math.min(zoom, 1)}px` }}
        >
          {props.children}
        </div>
      </div>
    </div>
  );
}
