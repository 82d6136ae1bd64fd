import { useState } from "preact/hooks";
import { messageOf } from "../api/http";
import { useNamespaceNames } from "../api/lists";
import { useRights } from "../api/session";
import { BLANK_FORM, deployImage, type ImageForm, jobFileOf, SecretExists, trimmed } from "../model/image_job";
import { Card, Choice, Page, Text } from "../parts/basics";
import { go, jobLink, useParameter } from "../router";

type Tick = "hasNamedVolume" | "replacesSecret";

const FIELDS: [key: Exclude<keyof ImageForm, Tick>, label: string, hint: string][] = [
  ["name", "Name", "With a port, other jobs reach it at NAME.service.consul, on its node port."],
  ["image", "Image", "For example nginx:alpine."],
  ["memory", "Memory in MiB", "The most that the container may use."],
  ["port", "Container port", "Optional. The TCP port where the program listens."],
  ["nodePort", "Node port", "Optional. By default, any free port."],
  ["httpsName", "HTTPS name", "Optional, such as shop.example.org. The ingress serves the container port there."],
  ["volumePath", "Volume path", "Optional, such as /data. The volume with the job's name is used, or created."],
  ["secretName", "Secret name", "Optional. An environment variable, such as POSTGRES_PASSWORD."],
  ["secretValue", "Secret value", "It is stored encrypted under Variables, and not in the job file."],
];

export default function DeployImage() {
  const spaces = useNamespaceNames();
  const [namespace] = useParameter("namespace", spaces[0] ?? "default");
  const allowed = useRights(namespace).has("submit-job");
  const [form, setForm] = useState(BLANK_FORM);
  const [error, setError] = useState("");
  const [isBusy, setBusy] = useState(false);
  const [secretExists, setSecretExists] = useState(false);
  const meant = trimmed(form);

  const edit = (change: Partial<ImageForm>) => setForm((before) => ({ ...before, ...change }));
  const deploy = async (event: Event) => {
    event.preventDefault();
    setBusy(true);
    try {
      await deployImage(meant, namespace);
      go(jobLink(meant.name, namespace));
    } catch (thrown) {
      setError(messageOf(thrown));
      if (thrown instanceof SecretExists) setSecretExists(true);
    }
    setBusy(false);
  };
  const tick = (key: Tick, label: string) => (
    <p>
      <label class="check">
        <input type="checkbox" checked={form[key]} onChange={(event) => edit({ [key]: event.currentTarget.checked })} />{" "}
        {label}
      </label>
    </p>
  );

  return (
    <Page title="Deploy an image" above={[["Jobs", "jobs"]]}>
      <div class="columns deploy">
        <Card
          title="Container"
          actions={spaces.length > 1 && <Choice name="namespace" label="Namespace" options={spaces} />}
        >
          <form onSubmit={deploy}>
            {FIELDS.map(([key, label, hint]) => (
              <label key={key} class="field">
                <span>{label}</span>
                <input
                  {...(key === "secretValue"
                    ? { type: "password", autocomplete: "new-password" }
                    : { type: "text", autocomplete: "off" })}
                  autocapitalize="off"
                  spellcheck={false}
                  value={form[key]}
                  onInput={(event) => edit({ [key]: event.currentTarget.value })}
                />
                <small>{hint}</small>
              </label>
            ))}
            {meant.volumePath &&
              tick(
                "hasNamedVolume",
                "Begin with the image's files at the volume path, in a named volume. A host volume hides them.",
              )}
            {secretExists &&
              tick("replacesSecret", "Replace the stored secret. Data from an earlier job may need the old one.")}
            {error && (
              <div class="notice bad lines" role="alert">
                {error}
              </div>
            )}
            <button
              class="primary"
              disabled={!allowed || isBusy}
              title={allowed ? undefined : "Your token does not allow this"}
            >
              Deploy
            </button>
          </form>
        </Card>
        <Card title="Job file">
          <p class="dim">The job keeps this file. To change it later, press Edit on the job's page.</p>
          <Text label="Job file">{jobFileOf(meant, namespace)}</Text>
        </Card>
      </div>
    </Page>
  );
}
