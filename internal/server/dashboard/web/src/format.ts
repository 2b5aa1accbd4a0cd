// Formats of figures. Each returns a dash for an unknown value.
type Value = number | null | undefined;

const known = (format: (n: number) => string) => (n: Value) => (n === null || n === undefined ? "–" : format(n));
const whole = new Intl.NumberFormat("en-US", { maximumFractionDigits: 0 });
const rounded = new Intl.NumberFormat("en-US", { maximumSignificantDigits: 3 });
const short = new Intl.NumberFormat("en-US", { maximumSignificantDigits: 3, notation: "compact" });

export const count = known((n) => whole.format(n));
export const compact = known((n) => (n < 100 ? rounded : n < 10_000 ? whole : short).format(n));
/** Formats a value of a function's gauge or histogram, whose unit and size are unknown. */
export const measure = known((n) => {
  const size = Math.abs(n);
  if (size >= 1e15 || (size > 0 && size < 1e-6)) return n.toExponential(2);
  return (size < 100 ? rounded : whole).format(n);
});
export const rate = known((n) => `${compact(n)}/s`);
export const percent = known((share) => `${Math.round(100 * share)} %`);

export const bytes = known((n) => {
  const units = ["B", "kB", "MB", "GB", "TB"];
  const power = Math.min(Math.floor(Math.log10(Math.max(Number(n.toPrecision(3)), 1)) / 3), units.length - 1);
  return `${rounded.format(n / 1000 ** power)} ${units[power]}`;
});

/** Formats milliseconds in whole seconds, as the sentence of health does. */
export const age = known((millis) => {
  const s = Math.floor(Math.max(millis, 0) / 1000);
  if (s < 60) return `${s} s`;
  if (s < 3600) return `${Math.floor(s / 60)} min ${s % 60} s`;
  if (s < 86400) return `${Math.floor(s / 3600)} h ${Math.floor(s / 60) % 60} min`;
  return `${count(Math.floor(s / 86400))} d ${Math.floor(s / 3600) % 24} h`;
});

export const duration = known((millis) => {
  if (millis < 1000) return `${Number(millis.toFixed(millis < 10 ? 1 : 0))} ms`;
  return millis < 60_000 ? `${Number((millis / 1000).toFixed(1))} s` : age(millis);
});

/** Formats a time in the browser's zone, with its date unless that is today. */
export const time = known((millis) => {
  const date = new Date(millis);
  // Event time has a wider range than Date.
  if (Number.isNaN(date.getTime())) return `${millis} ms`;
  const two = (...parts: number[]) => parts.map((n) => String(n).padStart(2, "0"));
  const clock = two(date.getHours(), date.getMinutes(), date.getSeconds()).join(":");
  if (date.toDateString() === new Date().toDateString()) return clock;
  return `${two(date.getFullYear(), date.getMonth() + 1, date.getDate()).join("-")} ${clock}`;
});

export const plural = (n: number, noun: string) => `${count(n)} ${noun}${n === 1 ? "" : "s"}`;
