// Durations as people type them, which is the API's form with days and spaces.
const SECONDS: Record<string, number> = { ms: 0.001, s: 1, m: 60, h: 3600, d: 86400 };

export const isDuration = (typed: string) => /^(0|(\d{1,9}(\.\d{1,6})? *(ms|[dhms]) *)+)$/.test(typed.trim());

/** The API has no days: "1d 12h" becomes "24h12h". */
export const durationOf = (typed: string) =>
  typed.replaceAll(" ", "").replace(/([\d.]+)d/g, (_, days: string) => `${+(Number(days) * 24).toFixed(6)}h`);

export function nanosecondsOf(typed: string): number {
  const parts = [...typed.matchAll(/([\d.]+) *(ms|[dhms])/g)];
  return Math.round(
    1e9 * parts.reduce((total, [, count, unit = ""]) => total + Number(count) * (SECONDS[unit] ?? 0), 0),
  );
}

/** Turns a token's lifetime into the API's form. Empty means never. */
export function lifetimeOf(typed = ""): string {
  const text = typed.trim();
  if (text === "" || text === "never") return "";
  if (!isDuration(text) || nanosecondsOf(text) === 0)
    throw new Error(`"${text}" is no lifetime. Write one such as 30m or 8h.`);

  return durationOf(text);
}

/** Turns the interval of a schedule into the API's form. */
export function intervalOf(typed: string): string {
  if (!isDuration(typed))
    throw new Error(`"${typed}" is no interval. Write a number with its unit, such as 15m, 6h or 1d.`);

  return durationOf(typed);
}

/** In the largest unit that divides it. */
export function intervalText(nanoseconds: number): string {
  const seconds = Math.round(nanoseconds / 1e9);
  const [unit, size] = Object.entries(SECONDS).findLast(([, size]) => seconds % size === 0) ?? ["s", 1];
  return `${seconds / size}${unit}`;
}
