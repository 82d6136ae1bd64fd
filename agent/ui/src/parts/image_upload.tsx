// Publishes an image and its extensions from the browser.
import { useState } from "preact/hooks";
import { api, messageOf, put, request } from "../api/http";
import type { List } from "../api/types";

interface Published {
  Image: { Version: string; Extensions: List<{ Name: string; Digest: string; Size: number }> };
}
type Report = (text: string) => void;

const PIECE = 2 ** 20;
const LARGEST_FILE = 512 * 2 ** 20;

async function digestOf(file: File): Promise<string> {
  if (!isSecureContext) throw new Error("Browsers compute digests only over HTTPS. Use steppe image publish.");
  if (file.size === 0 || file.size > LARGEST_FILE) throw new Error(`${file.name} is empty or larger than 512 MiB.`);

  const digest = await crypto.subtle.digest("SHA-256", await file.arrayBuffer());
  return Array.from(new Uint8Array(digest), (byte) => byte.toString(16).padStart(2, "0")).join("");
}

/** The leader answers with how much it has, so an upload that broke off resumes. */
async function upload(file: File, digest: string, report: Report) {
  const send = async (offset: number, length: number) => {
    const path = api`/v1/image/upload/${digest}?offset=${offset}&size=${file.size}`;
    const response = await request("PUT", path, file.slice(offset, offset + length));
    return ((await response.json()) as { Offset: number }).Offset;
  };

  let offset = await send(0, 0);
  while (offset < file.size) {
    report(`Uploading ${file.name}: ${Math.floor((100 * offset) / file.size)}%`);
    const next = await send(offset, PIECE);
    if (next <= offset) throw new Error("The leader changed during the upload. Upload the files again.");
    offset = next;
  }
}

/** Returns a sentence on the result. */
async function publish(image: File, extensions: File[], report: Report): Promise<string> {
  const digest = await digestOf(image);
  const admit = async () => (await put<Published>(api`/v1/image/${digest}`)).Image;
  await upload(image, digest, report);
  const { Version, Extensions } = await admit();

  for (const file of extensions) {
    const own = await digestOf(file);
    if (!Extensions?.some((one) => one.Digest === own))
      throw new Error(`Image ${Version} is published, but ${file.name} is not one of its extensions.`);
    await upload(file, own, report);
  }

  const missing = ((await admit()).Extensions ?? []).filter((one) => one.Size === 0).map((one) => one.Name);
  if (missing.length === 0) return `Image ${Version} is published.`;
  return `Image ${Version} is published without these extensions: ${missing.join(", ")}. Machines that need them are skipped.`;
}

export function ImageUpload() {
  const [state, setState] = useState<{ text?: string; busy?: boolean; failed?: boolean }>({});

  const submit = async (form: FormData) => {
    const report = (text: string) => setState({ text, busy: true });
    const extensions = (form.getAll("extensions") as File[]).filter((file) => file.name);
    report("Reading the image…");
    try {
      setState({ text: await publish(form.get("image") as File, extensions, report) });
    } catch (error) {
      setState({ text: messageOf(error), failed: true });
    }
  };

  return (
    <details>
      <summary>Upload an image</summary>
      <form
        onSubmit={(event) => {
          event.preventDefault();
          void submit(new FormData(event.currentTarget));
        }}
      >
        <label class="field">
          <span>Image file</span>
          <input type="file" name="image" accept=".efi" required />
        </label>
        <label class="field">
          <span>Extension files</span>
          <input type="file" name="extensions" accept=".ext" multiple />
          <small>They are in the folder beside the image. Those that an earlier version has are not sent again.</small>
        </label>
        {state.text && (
          <p class={state.failed ? "notice bad lines" : "notice"} role={state.failed ? "alert" : "status"}>
            {state.text}
          </p>
        )}
        <button class="primary" disabled={state.busy}>
          Upload
        </button>
      </form>
    </details>
  );
}
