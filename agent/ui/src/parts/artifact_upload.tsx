// Stores a file in the cluster, and shows the block by which a task gets it.
import { useState } from "preact/hooks";
import { api, messageOf, put, request } from "../api/http";
import { useNamespaceNames } from "../api/lists";
import { Text } from "./basics";

const PIECE = 2 ** 21;

/** Returns the artifact's source. The leader computes the digest, so a file of any size is never in memory. */
async function upload(file: File, namespace: string, report: (text: string) => void): Promise<string> {
  const random = crypto.getRandomValues(new Uint8Array(16));
  const id = Array.from(random, (byte) => byte.toString(16).padStart(2, "0")).join("");
  const path = api`/v1/content/upload/${id}?namespace=${namespace}&begin=true&size=${file.size}`;

  let offset = 0;
  do {
    report(`Uploading ${file.name}: ${Math.floor((100 * offset) / (file.size || 1))}%`);
    const response = await request("PUT", `${path}&offset=${offset}`, file.slice(offset, offset + PIECE));
    offset = ((await response.json()) as { Offset: number }).Offset;
  } while (offset < file.size);

  const names = { UploadID: id, Artifact: file.name };
  return (await put<{ Name: string }>(api`/v1/content?namespace=${namespace}`, names)).Name;
}

export function ArtifactUpload() {
  const namespaces = useNamespaceNames();
  const [state, setState] = useState<{ text?: string; busy?: boolean; failed?: boolean; source?: string }>({});

  const submit = async (form: FormData) => {
    const report = (text: string) => setState({ text, busy: true });
    try {
      const source = await upload(form.get("file") as File, (form.get("namespace") as string) || "default", report);
      setState({
        source,
        text: "Put this block into a task. The file is kept for a day, and then while a job names it.",
      });
    } catch (error) {
      setState({ text: messageOf(error), failed: true });
    }
  };

  return (
    <form
      onSubmit={(event) => {
        event.preventDefault();
        void submit(new FormData(event.currentTarget));
      }}
    >
      <label class="field">
        <span>File</span>
        <input type="file" name="file" required />
      </label>
      <label class="field">
        <span>Namespace</span>
        <select name="namespace">
          {namespaces.map((name) => (
            <option key={name}>{name}</option>
          ))}
        </select>
      </label>
      {state.text && (
        <p class={state.failed ? "notice bad lines" : "notice"} role={state.failed ? "alert" : "status"}>
          {state.text}
        </p>
      )}
      {state.source && <Text label="Artifact block">{`artifact {\n  source = "${state.source}"\n}`}</Text>}
      <button class="primary" disabled={state.busy}>
        Upload
      </button>
    </form>
  );
}
