// JSON whose numbers keep their digits, because an int64 does not fit a JavaScript number.

const { rawJSON, isRawJSON } = JSON as { rawJSON?: (text: string) => unknown; isRawJSON?: (value: unknown) => boolean };

/** False in a browser that rounds the numbers of parseExactly. */
export const keepsDigits = rawJSON !== undefined;

/** Is JSON.parse, but only JSON.stringify can read the numbers of the result. */
export const parseExactly = (text: string) =>
  JSON.parse(text, (_: string, value: unknown, context?: { source: string }) =>
    typeof value === "number" && context && rawJSON ? rawJSON(context.source) : value,
  );

/** Reports whether a result of parseExactly is a JSON object. */
export const isObject = (value: unknown): value is Record<string, unknown> =>
  typeof value === "object" && value !== null && !Array.isArray(value) && !isRawJSON?.(value);
