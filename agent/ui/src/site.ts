// What the agent wrote into the page (site.cc).
const told = new URLSearchParams(document.querySelector<HTMLMetaElement>("meta[name=agent]")?.content);

/** The address of /ui/, including any prefix of a reverse proxy. */
export const base = new URL(document.baseURI);
// The base is relative to the address that was loaded, and that address is about to change.
document.querySelector("base")?.setAttribute("href", base.href);

export const acls = told.get("acls") === "true";
export const label = {
  text: told.get("label") ?? "",
  background: told.get("background") ?? "",
  color: told.get("color") ?? "",
};

/** Browser storage, separate for each cluster behind one proxy. Without storage, nothing is kept. */
export function stored(area: "localStorage" | "sessionStorage", name: string) {
  const key = `steppe ${base.pathname} ${name}`;
  return {
    read(): string {
      try {
        return window[area].getItem(key) ?? "";
      } catch {
        return "";
      }
    },
    write(value: string) {
      try {
        if (value) window[area].setItem(key, value);
        else window[area].removeItem(key);
      } catch {
        // The value then lasts as long as the page.
      }
    },
  };
}
