// Edits a machine's own document, as `steppe machine config get` and `apply` do.
import { useState } from "preact/hooks";
import { api, ApiError, fetchAnswer, ifStill, put } from "../api/http";
import { useRights } from "../api/session";
import type { Node } from "../api/types";
import { Action } from "./action";
import { Card } from "./basics";
import { ResumedDraft, useDraft } from "./drafts";
import type { EditorProps } from "./editor";
import { lazy } from "./lazy";

const Editor = lazy<EditorProps>(() => import("./editor"));

const FIRST_DOCUMENT = `# This machine has its settings from the steppe.hcl on its disk, or from the network.
# A block here replaces the whole block of that name. Start with a copy of its identity block.
version = 1
`;

interface Document {
  Text: string;
  /** 0 for a machine without a document. An older machine has none, and cannot refuse an outdated edit. */
  Revision?: number;
}

/** A machine that was configured by its stick or its firmware has no document yet. */
async function read(path: string): Promise<Document> {
  try {
    return JSON.parse((await fetchAnswer(path)).body) as Document;
  } catch (error) {
    if (!(error instanceof ApiError) || error.status !== 404) throw error;
    return { Text: FIRST_DOCUMENT, Revision: 0 };
  }
}

/** `trial` says how the last change is doing. */
export function MachineConfig({ node, trial }: { node: Node; trial?: string }) {
  const path = api`/v1/node/${node.ID}/machine/config`;
  const allowed = useRights().has("management");
  const draft = useDraft<Document>(`machine ${node.ID}`);
  const [opened, setOpened] = useState<Document>();
  const [summary, setSummary] = useState("");
  const shown = draft.typed ?? opened;

  const edit = async () => {
    setOpened(await read(path));
    setSummary("");
  };
  const close = () => {
    draft.discard();
    setOpened(undefined);
  };
  const apply = async ({ Text, Revision }: Document) => {
    const target = Revision === undefined ? path : ifStill(path, Revision);
    setSummary((await put<{ Summary: string }>(target, new Blob([Text]))).Summary);
    close();
  };

  const actions = !shown ? (
    <Action label="Configure" allowed={allowed} run={edit} />
  ) : (
    <>
      <button onClick={close}>Discard</button>
      <Action
        label="Apply"
        kind="primary"
        ask={`Apply this configuration to ${node.Name}?`}
        text="The machine goes back to the previous one if the change cuts it off."
        run={() => apply(shown)}
      />
    </>
  );
  return (
    <Card title="Configuration" actions={actions}>
      <ResumedDraft of={draft} />
      {summary && <p class="notice good">The configuration was applied: {summary}.</p>}
      {trial && <p class="notice">{trial}</p>}
      {!shown ? (
        <p class="dim">These settings are for this machine alone. Use a profile for settings that machines share.</p>
      ) : (
        <Editor label="Machine configuration" value={shown.Text} onChange={(Text) => draft.keep({ ...shown, Text })} />
      )}
    </Card>
  );
}
