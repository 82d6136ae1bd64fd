const SECONDS = { d: 86400, h: 3600, m: 60, s: 1 };

/** Turns an interval as people type it, such as "1d" or "1h 30m", into the API's form, which has no days. */
export function intervalOf(typed: string): string {
  if (!/^(\s*\d{1,9}\s*[dhms])+\s*$/.test(typed))
    throw new Error(`"${typed}" is no interval. Write a number with its unit, such as 15m, 6h or 1d.`);

  const parts = [...typed.matchAll(/(\d+)\s*([dhms])/g)];
  return `${parts.reduce((total, [, count, unit]) => total + Number(count) * SECONDS[unit as keyof typeof SECONDS], 0)}s`;
}

/** In the largest unit that divides it. */
export function intervalText(nanoseconds: number): string {
  const seconds = Math.round(nanoseconds / 1e9);
  const [unit, size] = Object.entries(SECONDS).find(([, size]) => seconds % size === 0) ?? ["s", 1];
  return `${seconds / size}${unit}`;
}
