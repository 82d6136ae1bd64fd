import type { Diff } from "../api/types";

interface Line {
  type: string;
  depth: number;
  text: string;
  note: string;
}

/** The API gives durations in nanoseconds. */
function shown(field: string, value: string): string {
  const isDuration =
    /^\w*(Deadline|Time|Timeout|Delay|Interval|Stagger|Splay|TTL)$/.test(field) && /^\d+000000$/.test(value);
  return isDuration ? `${Number(value) / 1e9} s` : JSON.stringify(value);
}

function linesOf(diff: Diff, depth: number): Line[] {
  const lines = (diff.Fields ?? [])
    .filter((field) => field.Type !== "None")
    .map(({ Type, Name, Old, New, Annotations }) => {
      const [before, after] = [shown(Name, Old), shown(Name, New)];
      const value = Type === "Edited" ? `${before} → ${after}` : Type === "Added" ? after : before;
      return { type: Type, depth, text: `${Name}: ${value}`, note: (Annotations ?? []).join(", ") };
    });
  const parts: [string, Diff[] | null | undefined][] = [
    ["", diff.Objects],
    ["group ", diff.TaskGroups],
    ["task ", diff.Tasks],
  ];
  for (const [kind, children] of parts) {
    for (const child of children ?? []) {
      if (child.Type === "None") continue;
      const type = child.Type === "Edited" ? "None" : child.Type;
      lines.push(
        { type, depth, text: kind + child.Name, note: (child.Annotations ?? []).join(", ") },
        ...linesOf(child, depth + 1),
      );
    }
  }
  return lines;
}

const SIGNS: Record<string, [string, string]> = { Added: ["+", "good"], Deleted: ["−", "bad"], Edited: ["~", "warn"] };

export function Changes({ diff }: { diff: Diff }) {
  const lines = linesOf(diff, 0);
  if (lines.length === 0) return <p class="dim">The definition is unchanged.</p>;
  return (
    <div class="diff" tabIndex={0} role="group" aria-label="Changes">
      {lines.map(({ type, depth, text, note }) => {
        const [sign, tone] = SIGNS[type] ?? [" ", ""];
        return (
          <div class={tone}>
            {sign} {"  ".repeat(depth)}
            {text} {note && <em>({note})</em>}
          </div>
        );
      })}
    </div>
  );
}
