// A text field has only LF, and shows no byte order mark. These rules keep the bytes that an edit has not touched.
import { groupBy } from "../format";

const MARK = "\ufeff";
const LINE = /([^\r\n]*)(\r\n|\r|\n)/g;

export const forEditing = (stored: string) => stored.replace(/^\ufeff/, "").replace(/\r\n?/g, "\n");

/** A line keeps the end that it had. A new or changed one gets that of the line before it. */
export function afterEditing(stored: string, typed: string): string {
  const mark = stored.startsWith(MARK) ? MARK : "";
  const lines = [...stored.slice(mark.length).matchAll(LINE)].reverse();
  const unused = groupBy(lines, ([, text = ""]) => text);

  let end = lines.at(-1)?.[2] ?? "\n";
  return (
    mark +
    typed.replace(LINE, (_, text: string) => {
      end = unused.get(text)?.pop()?.[2] ?? end;
      return text + end;
    })
  );
}
