import { useState } from "preact/hooks";
import { messageOf } from "../api/http";
import { useNamespaceNames } from "../api/lists";
import { useRights } from "../api/session";
import { BLANK_FORM, deployImage, type ImageForm, jobFileOf } from "../model/image_job";
import { Action } from "../parts/action";
import { Card, Choice, Page, Text } from "../parts/basics";
import { go, jobLink, useParameter } from "../router";

const FIELDS: [key: keyof ImageForm, label: string, hint: string][] = [
  ["name", "Name", "Other jobs reach its node port at NAME.service.consul."],
  ["image", "Image", "For example nginx:alpine."],
  ["memory", "Memory in MiB", "The most that the container may use."],
  ["port", "Container port", "Optional. Where the program listens."],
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

  const edit = (key: keyof ImageForm, value: string) => setForm((before) => ({ ...before, [key]: value }));
  const deploy = () =>
    deployImage(form, namespace).then(
      () => go(jobLink(form.name, namespace)),
      (thrown) => setError(messageOf(thrown)),
    );

  return (
    <Page title="Deploy an image" above={[["Jobs", "jobs"]]}>
      <div class="columns deploy">
        <Card
          title="Container"
          actions={spaces.length > 1 && <Choice name="namespace" label="Namespace" options={spaces} />}
        >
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
                onInput={(event) => edit(key, event.currentTarget.value)}
              />
              <small>{hint}</small>
            </label>
          ))}
          {error && (
            <div class="notice bad lines" role="alert">
              {error}
            </div>
          )}
          <Action label="Deploy" kind="primary" allowed={allowed} run={deploy} />
        </Card>
        <Card title="Job file">
          <p class="dim">The job keeps this file. To change it later, press Edit on the job's page.</p>
          <Text label="Job file">{jobFileOf(form, namespace)}</Text>
        </Card>
      </div>
    </Page>
  );
}
