import { useEffect, useState } from "preact/hooks";

/** The view and the selection. They are kept in the URL's fragment, so that a link restores them. */
export interface Route {
  view?: string;
  call?: string;
  operator?: string;
  edge?: string;
}

export const linkTo = (route: Route) => `#${new URLSearchParams({ ...route })}`;

const current = (): Route => Object.fromEntries(new URLSearchParams(location.hash.slice(1)));

export function useRoute(): Route {
  const [route, setRoute] = useState(current);
  useEffect(() => {
    const update = () => setRoute(current());
    addEventListener("hashchange", update);
    // An effect runs only after the first paint, and the fragment may have changed since the first render.
    update();
    return () => removeEventListener("hashchange", update);
  }, []);
  return route;
}
