// The job that runs one container image: its checks, its file, and what must exist before it runs.
import { api, type Harm, put, withConsent } from "../api/http";
import { find, get } from "../api/socket";
import type { Job, JobName, Variable } from "../api/types";
import { jobPath, registerAt } from "./job_actions";
import { variableRoute, writeVariable } from "./variables";

/** The form's fields as they were typed. An empty one leaves its feature out. */
export const BLANK_FORM = {
  name: "",
  image: "",
  memory: "256",
  port: "",
  nodePort: "",
  httpsName: "",
  volumePath: "",
  secretName: "",
  secretValue: "",
  /** A named volume begins with the image's files at its path, as in Docker. A host volume hides them. */
  hasNamedVolume: false,
  replacesSecret: false,
};
export type ImageForm = typeof BLANK_FORM;

/** The job's variable has another value already, as after a purge. */
export class SecretExists extends Error {}

/** A pasted text often ends in a space. That may be a part of a secret. */
export const trimmed = (form: ImageForm): ImageForm => ({
  ...(Object.fromEntries(
    Object.entries(form).map(([key, value]) => [key, typeof value === "string" ? value.trim() : value]),
  ) as ImageForm),
  secretValue: form.secretValue,
});

const isWithin = (text: string, min: number, max: number) => /^\d+$/.test(text) && +text >= min && +text <= max;

/** A pasted address has a scheme and a slash. */
const hostOf = ({ httpsName }: ImageForm) =>
  httpsName
    .trim()
    .toLowerCase()
    .replace(/^https?:\/\/(?=.)|(?<=.)\/$/g, "");
const isLabel = (label: string) => /^(?!-)[\p{L}\p{M}\d-]{1,63}(?<!-)$/u.test(label);
const isHost = (host: string) => host.length <= 253 && host.split(".").every(isLabel) && /\.\d*[^.\d][^.]*$/.test(host);

/** What is wrong with the form, a sentence each. */
export function problemsOf(form: ImageForm): string[] {
  const { name, image, memory, port, nodePort, volumePath, secretName, secretValue } = form;
  const host = hostOf(form);
  const rules: [boolean, string][] = [
    [
      /^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$/.test(name),
      "Name: use up to 63 lower-case letters, digits and inner hyphens.",
    ],
    [/^[\w[][\w.:/@[\]-]*$/.test(image), "Image: write a reference such as nginx:alpine."],
    [isWithin(memory, 10, 2 ** 24), "Memory: write a whole number of MiB, at least 10."],
    [(!port && !nodePort) || isWithin(port, 1, 65535), "Container port: write a number from 1 to 65535."],
    [!nodePort || isWithin(nodePort, 1, 65535), "Node port: write a number from 1 to 65535."],
    [!host || isHost(host), "HTTPS name: write a domain name such as shop.example.org, without a port or path."],
    [!host || !!port, "HTTPS name: it needs the container port."],
    [!volumePath || /^\/[^/]/.test(volumePath), "Volume path: write a directory such as /data."],
    // No escape keeps a node from expanding it.
    [!volumePath.includes("${"), 'Volume path: it cannot contain "${".'],
    [
      (!secretName && !secretValue) || /^[A-Za-z_]\w*$/.test(secretName),
      "Secret name: use letters, digits and underscores, and no digit first.",
    ],
    [!secretName || !!secretValue, "Secret value: it is empty."],
  ];
  return rules.filter(([holds]) => !holds).map(([, problem]) => problem);
}

/** An HCL string in which nothing is evaluated. */
function quoted(text: string): string {
  const escaped = text
    .replace(/["\\]/g, "\\$&")
    .replace(/\p{Cc}/gu, (control) => `\\u${control.charCodeAt(0).toString(16).padStart(4, "0")}`)
    .replace(/([$%])\{/g, "$1$1{");
  return `"${escaped}"`;
}

const numeral = (text: string) => (/^\d+$/.test(text) ? String(Number(text)) : quoted(text));
const secretPath = (name: string) => `nomad/jobs/${name}`;

/** Empty attributes and parts are left out. */
function block(head: string, attributes: Record<string, string>, ...parts: string[]): string {
  const set = Object.entries(attributes).filter(([, value]) => value);
  const width = Math.max(0, ...set.map(([key]) => key.length));
  const lines = set.map(([key, value]) => `${key.padEnd(width)} = ${value}`).join("\n");
  const body = [lines, ...parts].filter(Boolean).join("\n\n").split("\n");
  return [`${head} {`, ...body.map((line) => line && `  ${line}`), "}"].join("\n");
}

/** The file never has the secret's value. */
export function jobFileOf(form: ImageForm, namespace: string): string {
  const { image, memory, port, nodePort, volumePath } = form;
  const name = quoted(form.name);
  const tags = hostOf(form) && `[${quoted(`steppe.https=${hostOf(form)}`)}]`;
  const secret = /^\w+$/.test(form.secretName) ? form.secretName : "";
  const hostPath = form.hasNamedVolume ? "" : volumePath;
  const mount = volumePath && !hostPath ? block("mount", { source: name, target: quoted(volumePath) }) : "";
  const check = block("check", { type: '"tcp"', interval: '"10s"', timeout: '"2s"' });

  const task = block(
    'task "app"',
    { driver: '"docker"' },
    block("config", { image: quoted(image), ports: port && '["main"]' }, mount),
    hostPath && block("volume_mount", { volume: '"data"', destination: quoted(hostPath) }),
    secret && block('secret "app"', { provider: '"nomad"', path: quoted(secretPath(form.name)) }),
    secret && block("env", { [secret]: `"\${secret.app.${secret}}"` }),
    block("resources", { memory: numeral(memory) }),
  );
  const group = block(
    'group "app"',
    { shutdown_delay: port && '"1s"' },
    port && block("network", {}, block('port "main"', { static: nodePort && numeral(nodePort), to: numeral(port) })),
    port && block("service", { name, port: '"main"', tags }, check),
    hostPath && block('volume "data"', { type: '"host"', source: name }),
    task,
  );
  return block(`job ${name}`, { namespace: namespace === "default" ? "" : quoted(namespace) }, group) + "\n";
}

/** Keeps the variable's other items, and replaces no value unasked: a volume's data may depend on it. */
async function storeSecret({ ID, Namespace }: JobName, { secretName, secretValue, replacesSecret }: ImageForm) {
  const Path = secretPath(ID);
  const before = await find<Variable>(variableRoute({ Namespace, Path }));
  const stored = new Map(Object.entries(before?.Items ?? {})).get(secretName);
  if (stored === secretValue) return;
  if (stored !== undefined && !replacesSecret)
    throw new SecretExists(`${Path} has another value for ${secretName}. Type that one, or tick the box.`);

  const ModifyIndex = before?.ModifyIndex ?? 0;
  await writeVariable({ Namespace, Path, ModifyIndex }, { ...before?.Items, [secretName]: secretValue });
}

async function provideVolume({ ID, Namespace }: JobName) {
  const volumes = await get<{ Name: string }[]>(api`/v1/volumes?type=host&namespace=${Namespace}`);
  if (volumes.some((volume) => volume.Name === ID)) return;

  // The job must run on the volume's node.
  const Constraints = [{ LTarget: "${attr.driver.docker}", Operand: "is_set" }];
  await put(api`/v1/volume/host/create?namespace=${Namespace}`, {
    Volume: { Name: ID, Namespace, NodePool: "default", PluginID: "mkdir", Constraints },
  });
}

/** Never replaces a job. It may be repeated after an error. */
export async function deployImage(form: ImageForm, namespace: string) {
  const problems = problemsOf(form);
  if (problems.length > 0) throw new Error(problems.join("\n"));
  const name = { ID: form.name, Namespace: namespace };
  if (await find(jobPath(name))) throw new Error(`The job ${form.name} exists. Edit it, or choose another name.`);

  const Source = jobFileOf(form, namespace);
  const job = { ...(await put<Job>(api`/v1/jobs/parse?namespace=${namespace}`, { JobHCL: Source })), ...name };
  // The plan refuses an invalid job before anything is stored.
  const plan = await put<{ Harms?: Harm[] }>(jobPath(name, "/plan"), { Job: job });
  const path = await withConsent(jobPath(name), plan.Harms);

  if (form.secretName) await storeSecret(name, form);
  if (form.volumePath && !form.hasNamedVolume) await provideVolume(name);
  await registerAt(path, { Job: job, Submission: { Source, Format: "hcl2", Variables: "" }, JobModifyIndex: 0 });
}
