import { defaultKeymap, history, historyKeymap } from "@codemirror/commands";
import { bracketMatching, HighlightStyle, StreamLanguage, syntaxHighlighting } from "@codemirror/language";
import { EditorView, keymap, lineNumbers } from "@codemirror/view";
import { tags } from "@lezer/highlight";
import { useEffect, useRef } from "preact/hooks";

export interface EditorProps {
  label: string;
  value: string;
  onChange: (value: string) => void;
}

// Enough of HCL and JSON for colours. The agent does the parsing.
const language = StreamLanguage.define({
  token(stream) {
    if (stream.match(/^(#|\/\/).*/)) return "comment";
    if (stream.match(/^"([^"\\]|\\.)*"?/)) return "string";
    if (stream.match(/^(\d[\d.]*|true|false|null)\b/)) return "number";
    if (stream.match(/^[\w-]+(?=(\s+"[^"]*")*\s*\{)/)) return "keyword";
    if (!stream.match(/^[\w-]+/)) stream.next();
    return null;
  },
});
const colours = HighlightStyle.define([
  { tag: tags.comment, color: "var(--dim)" },
  { tag: tags.string, color: "var(--good)" },
  { tag: tags.number, color: "var(--warn)" },
  { tag: tags.keyword, color: "var(--busy)", fontWeight: "600" },
]);

/** Tab moves the focus, as elsewhere on the page. */
export default function Editor({ label, value, onChange }: EditorProps) {
  const box = useRef<HTMLDivElement>(null);
  const view = useRef<EditorView>(undefined);
  const changed = useRef(onChange);
  changed.current = onChange;
  const typed = useRef("");
  useEffect(() => {
    const own = new EditorView({
      parent: box.current ?? undefined,
      extensions: [
        lineNumbers(),
        history(),
        bracketMatching(),
        keymap.of([...defaultKeymap, ...historyKeymap]),
        language,
        syntaxHighlighting(colours),
        EditorView.lineWrapping,
        EditorView.contentAttributes.of({ "aria-label": label, tabindex: "0" }),
        EditorView.updateListener.of((update) => {
          if (!update.docChanged) return;
          // A value that came from the page is not sent back, since the page may have a newer one by now.
          const text = update.state.doc.toString();
          if (text !== typed.current) changed.current((typed.current = text));
        }),
      ],
    });
    view.current = own;
    return () => own.destroy();
  }, [label]);
  const latest = useRef(value);
  latest.current = value;
  useEffect(() => {
    const own = view.current;
    if (!own || latest.current === typed.current) return;

    typed.current = latest.current;
    own.dispatch({ changes: { from: 0, to: own.state.doc.length, insert: latest.current } });
  }, [value]);
  return <div class="editor" ref={box} />;
}
