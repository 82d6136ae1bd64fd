export const shortId = (id: string) => id.slice(0, 8);
export const plural = (count: number, noun: string) => `${count.toLocaleString("en")} ${noun}${count === 1 ? "" : "s"}`;
export const sum = (values: number[]) => values.reduce((total, value) => total + value, 0);
export const MIB = 1 << 20;

export function bytes(count: number): string {
  const power = Math.min(4, Math.max(0, Math.floor(Math.log2(count || 1) / 10)));
  const value = count / 1024 ** power;
  return `${Number(value.toFixed(value < 10 ? 1 : 0))} ${["B", "KiB", "MiB", "GiB", "TiB"][power]}`;
}

export const megahertz = (mhz: number) => (mhz < 1000 ? `${Math.round(mhz)} MHz` : `${+(mhz / 1000).toFixed(1)} GHz`);

const COMPACT = new Intl.NumberFormat("en", { maximumSignificantDigits: 4 });

/** A number of any size, with an SI prefix: "812.5", "61.2 M". */
export function compact(value: number): string {
  const power = Math.min(6, Math.max(0, Math.floor(Math.log10(Math.abs(value) || 1) / 3)));
  return `${COMPACT.format(value / 1000 ** power)} ${" kMGTPE"[power]}`.trim();
}

export function duration(seconds: number): string {
  if (seconds < 60) return `${Math.floor(seconds)} s`;
  if (seconds < 3600) return `${Math.floor(seconds / 60)} min`;
  return seconds < 172800 ? `${Math.floor(seconds / 3600)} h` : `${Math.floor(seconds / 86400)} days`;
}

/** The API has times as Unix nanoseconds and as RFC 3339 text. 0 stands for one that is not set. */
export function milliseconds(time: number | string | null | undefined): number {
  return Math.max(0, typeof time === "string" ? Date.parse(time) || 0 : (time ?? 0) / 1e6);
}

export function toBase64(text: string): string {
  return btoa(Array.from(new TextEncoder().encode(text), (byte) => String.fromCharCode(byte)).join(""));
}

export function fromBase64(text: string): Uint8Array {
  const binary = atob(text);
  const out = new Uint8Array(binary.length);
  for (let i = 0; i < binary.length; i++) out[i] = binary.charCodeAt(i);
  return out;
}

/** Whether each word of a search occurs in one of the texts. */
export function matches(search: string, ...texts: string[]): boolean {
  if (!search) return true;
  const all = texts.join(" ").toLowerCase();
  return search
    .toLowerCase()
    .split(/\s+/)
    .every((word) => all.includes(word));
}

export function groupBy<T>(items: T[], key: (item: T) => string): Map<string, T[]> {
  const groups = new Map<string, T[]>();
  for (const item of items) {
    const name = key(item);
    const group = groups.get(name);
    if (group) group.push(item);
    else groups.set(name, [item]);
  }
  return groups;
}

export const distinct = (texts: string[]) => [...new Set(texts)].sort();
export const commaList = (text = "") =>
  text
    .split(",")
    .map((word) => word.trim())
    .filter(Boolean);
