import type { Diff } from "../api/types";
import { linesOf } from "../model/job_words";

const SIGNS: Record<string, [string, string]> = { Added: ["+", "good"], Deleted: ["−", "bad"], Edited: ["~", "warn"] };

export function Changes({ diff }: { diff: Diff }) {
  const lines = linesOf(diff);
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
