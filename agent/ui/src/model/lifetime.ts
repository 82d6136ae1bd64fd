/** Turns a token's lifetime into the API's form, which has no days: "1d12h" becomes "24h12h". Empty means never. */
export function lifetimeOf(typed = ""): string {
  const text = typed.trim();
  if (text === "" || text === "never") return "";
  if (!/^(\d{1,9}(\.\d{1,6})? *(ms|[dhms]) *)+$/.test(text) || !/[1-9]/.test(text))
    throw new Error(`"${text}" is no lifetime. Write one such as 30m, 8h or 30d.`);

  return text.replaceAll(" ", "").replace(/([\d.]+)d/g, (_, days: string) => `${+(Number(days) * 24).toFixed(6)}h`);
}
