// Edits a machine's own document, as `steppe machine config get` and `apply` do.
import { useState } from "preact/hooks";
import { api, ApiError, fetchAnswer, put } from "../api/http";
import { useRights } from "../api/session";
import type { Node } from "../api/types";
import { Action } from "./action";
import { Card } from "./basics";
import type { EditorProps } from "./editor";
import { lazy } from "./lazy";

const Editor = lazy<EditorProps>(() => import("./editor"));

const FIRST_DOCUMENT = `# This machine has its settings from the steppe.hcl on its disk, or from the network.
# A block here replaces the whole block of that name. Start with a copy of its identity block.
version = 1
`;

/** A machine that was configured by its stick or its firmware has no document yet. */
async function read(path: string): Promise<string> {
  try {
    return (JSON.parse((await fetchAnswer(path)).body) as { Text: string }).Text;
  } catch (error) {
    if (!(error instanceof ApiError) || error.status !== 404) throw error;
    return FIRST_DOCUMENT;
  }
}

/** `trial` says how the last change is doing. */
export function MachineConfig({ node, trial }: { node: Node; trial?: string }) {
  const path = api`/v1/node/${node.ID}/machine/config`;
  const allowed = useRights().has("management");
  const [draft, setDraft] = useState<string>();
  const [summary, setSummary] = useState("");

  const edit = async () => {
    setDraft(await read(path));
    setSummary("");
  };
  const apply = async () => {
    setSummary((await put<{ Summary: string }>(path, new Blob([draft ?? ""]))).Summary);
    setDraft(undefined);
  };

  const actions =
    draft === undefined ? (
      <Action label="Configure" allowed={allowed} run={edit} />
    ) : (
      <>
        <button onClick={() => setDraft(undefined)}>Discard</button>
        <Action
          label="Apply"
          kind="primary"
          ask={`Apply this configuration to ${node.Name}?`}
          text="The machine goes back to the previous one if the change cuts it off."
          run={apply}
        />
      </>
    );
  return (
    <Card title="Configuration" actions={actions}>
      {summary && <p class="notice good">The configuration was applied: {summary}.</p>}
      {trial && <p class="notice">{trial}</p>}
      {draft === undefined ? (
        <p class="dim">These settings are for this machine alone. Use a profile for settings that machines share.</p>
      ) : (
        <Editor label="Machine configuration" value={draft} onChange={setDraft} />
      )}
    </Card>
  );
}
