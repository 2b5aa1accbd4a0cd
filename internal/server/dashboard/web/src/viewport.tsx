import type { ComponentChildren } from "preact";
import { useEffect, useLayoutEffect, useRef, useState } from "preact/hooks";
import type { Box } from "./layout";

/** A graph shrinks below readableZoom only on request. If that does not fit the window, it scrolls. */
const readableZoom = 0.8;
/** The user can zoom out to minZoom, or until the graph fits. Below compactZoom it shows only names and rates. */
const minZoom = 0.2;
const compactZoom = 0.6;
/** Below tinyZoom a readable rate would not fit between two nodes. */
const tinyZoom = 0.3;
const maxZoom = 1.5;
const zoomStep = 1.4;
/** These are pixels: the least height of the frame, the space above it once the page is scrolled, and the space below. */
const minHeight = 360;
const scrolledTop = 90;
const bottomMargin = 28;
/** A graph scrolls with the page if it is at most this many windows high. A higher one needs a frame that finds the focus. */
const maxWindows = 2;
/** A canvas of more pixels than this does not fit half of a usual window, so the style sheet widens its column. */
const broadWidth = 700;

/** Returns the height that the window has for a frame that begins at top. */
const heightBelow = (top: number) => Math.max(Math.floor(innerHeight - top) - bottomMargin, minHeight);

interface Props {
  width: number;
  height: number;
  /** This box is kept in view within the frame. */
  focus?: Box;
  /** This is the id of the call that the user has selected. The page scrolls to its node. */
  picked?: string;
  flat: boolean;
  children: ComponentChildren;
}

/** Shows a canvas at a readable size until the user zooms. */
export function Viewport(props: Props) {
  const { width, height, focus, picked, flat } = props;
  const frame = useRef<HTMLDivElement>(null);
  const [roomX, setRoomX] = useState(width);
  const [roomY, setRoomY] = useState(height);
  const [windowY, setWindowY] = useState(height);
  const [chosen, choose] = useState<number | "fit">();
  // This runs after every render, because the findings above the frame come and go.
  useLayoutEffect(() => {
    const element = frame.current;
    if (!element) return;
    const measure = () => {
      setRoomX(element.offsetWidth);
      // A flat graph, or one that is too high for minZoom, may be as high as the window, once the page is scrolled to it.
      const top = flat || height * minZoom > minHeight ? scrolledTop : element.getBoundingClientRect().top + scrollY;
      setRoomY(heightBelow(top));
      setWindowY(heightBelow(scrolledTop));
    };
    measure();
    addEventListener("resize", measure);
    return () => removeEventListener("resize", measure);
  });
  const fit = Math.min((roomX - 2) / width, (roomY - 2) / height, 1);
  const wanted = chosen === "fit" ? fit : (chosen ?? Math.max(fit, readableZoom));
  const zoom = Math.min(Math.max(wanted, Math.min(fit, minZoom)), maxZoom);
  // A graph that also scrolls sideways stays within the window, where its scroll bar can be seen.
  const scrollsWithPage = width * zoom <= roomX && height * zoom <= maxWindows * windowY;
  const ownHeight = scrollsWithPage ? "none" : `${windowY}px`;
  useLayoutEffect(() => {
    const element = frame.current;
    if (!element || !focus) return;
    element.scrollTo(
      (focus.left + focus.width / 2) * zoom - element.clientWidth / 2,
      (focus.top + focus.height / 2) * zoom - element.clientHeight / 2,
    );
  }, [focus, zoom, ownHeight]);
  // A search or a link can select a node below the window.
  useEffect(() => {
    const node = frame.current?.querySelector('.node[aria-current="true"]');
    if (picked) node?.scrollIntoView({ block: "nearest", inline: "nearest" });
  }, [picked]);
  return (
    <div class={width > broadWidth ? "viewport broad" : "viewport"}>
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
      <div class="graph" ref={frame} style={{ maxHeight: chosen === undefined ? ownHeight : `${roomY}px` }}>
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
