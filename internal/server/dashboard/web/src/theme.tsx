import { useLayoutEffect, useState } from "preact/hooks";

const key = "weir-theme";

/** A button that switches between light and dark. The page follows the system until it is pressed. */
export function ThemeButton() {
  const [theme, setTheme] = useState(() => localStorage.getItem(key));
  useLayoutEffect(() => {
    if (theme) document.documentElement.style.colorScheme = theme;
  }, [theme]);
  const toggle = () => {
    const system = matchMedia("(prefers-color-scheme: dark)").matches ? "dark" : "light";
    const next = (theme ?? system) === "dark" ? "light" : "dark";
    localStorage.setItem(key, next);
    setTheme(next);
  };
  return (
    <button type="button" class="quiet" onClick={toggle} title="Light or dark" aria-label="Switch between light and dark">
      <svg viewBox="0 0 16 16" width="16" height="16" aria-hidden="true">
        <circle cx="8" cy="8" r="6.5" fill="none" stroke="currentColor" stroke-width="1.5" />
        <path d="M8 1.5a6.5 6.5 0 0 1 0 13z" fill="currentColor" />
      </svg>
    </button>
  );
}
