// pages.js [PATTERN]: fills a cluster, then checks and photographs each page whose name matches, in five forms.
import { agent, call, launch, openPage, person, rootToken, runJob, until } from "./browser.js";
import { photograph } from "./screenshots.js";

const job = (id, script, { top = "", group = "", task = "", memory = 64 } = {}) => `job "${id}" {
  ${top}
  group "app" {
    ${group}
    task "main" {
      driver = "raw_exec"
      config {
        command = "/bin/sh"
        args    = ["-c", "${script}"]
      }
      ${task}
      resources { memory = ${memory} }
    }
  }
}`;
const SERVES = "i=0; while sleep 2; do i=$((i+7)); echo $(date +%T) GET /products/$i 200 $((i%13+3))ms; done";
const QUICK = 'update {\n min_healthy_time = "1s"\n max_parallel = 4\n}';
const storefront = (count) =>
  job("storefront", SERVES, { top: QUICK, group: `count = ${count}\nnetwork {\n port "http" {}\n}` });

const service = (name, path) => `count = 2
network {
  port "http" {}
}
service {
  name     = "${name}"
  port     = "http"
  provider = "nomad"
  tags     = ["public"]
  check {
    type     = "http"
    path     = "${path}"
    interval = "1s"
    timeout  = "5s"
  }
}
volume "uploads" {
  type   = "host"
  source = "uploads"
}`;
const HTTPD = "touch local/ready; exec busybox httpd -f -p $NOMAD_ADDR_http -h local";
const ACTION = 'action "reindex" {\n command = "/bin/sh"\n args = ["-c", "echo $((6*7)) pages"]\n}';
const SLOW = 'update { min_healthy_time = "20s" }';

await runJob(job("wiki", HTTPD, { top: SLOW, group: service("wiki", "/ready"), task: ACTION }));
await runJob(job("search", HTTPD, { top: QUICK, group: service("search", "/raedy") }));
await call("PUT", "/v1/keys", { key: "shop/features/dark-mode", value: btoa("on") });
await call("PUT", "/v1/volume/host/create", { Volume: { Name: "pgdata", PluginID: "mkdir" } });
await runJob(storefront(3));
await runJob(job("checkout", "exec sleep 900", { top: QUICK, group: "count = 2" }));
await runJob(job("log-shipper", "exec sleep 900", { top: 'type = "system"' }));
await runJob(
  job("mailer", "echo cannot reach the relay >&2; exit 1", { group: 'restart {\n attempts = 0\n mode = "fail"\n}' }),
);
await runJob(job("train-model", "true", { top: 'type = "batch"', memory: 512 << 10 }));
await runJob(job("backup", "true", { top: 'type = "batch"\nperiodic { crons = ["0 3 * * *"] }' }));
await call("PUT", "/v1/job/backup/periodic/force");
await call("PUT", "/v1/namespace/research", { Name: "research", Description: "Experiments on the GPU rigs" });
await call("PUT", "/v1/var/nomad/jobs/checkout", { Items: { db_user: "shop", db_password: "sesame" } });
await call("PUT", "/v1/acl/policy/deploy", {
  Name: "deploy",
  Description: "Runs jobs",
  Rules: 'namespace "default" {\n  policy = "write"\n}\n',
});
await call("PUT", "/v1/acl/token", { Name: "ci", Type: "client", Policies: ["deploy"], ExpirationTTL: "8h" });
await until(
  "it is deployed",
  async () => (await call("GET", "/v1/job/storefront/deployment"))?.Status === "successful",
);
await runJob(storefront(4));
const alloc = (await call("GET", "/v1/job/storefront/allocations")).find((one) => one.ClientStatus === "running").ID;
const rig = (await call("GET", "/v1/nodes")).find((node) => node.Name === "rig-2").ID;

const browser = await launch();
const { page, errors } = await openPage(browser);
const { confirm, press, see } = person(page);
// Name: address, a text that shows when the page is complete, and what to do first.
const PAGES = {
  "sign-in": ["", "sudo steppe context env"],
  jobs: ["jobs", "storefront"],
  run: ["jobs/run", "resources"],
  plan: ["jobs/run", "Plan for", () => press("Plan")],
  job: ["jobs/storefront@default", "4 of 4 deployed"],
  dialog: ["jobs/storefront@default", "Scale group", () => press("Scale")],
  failing: ["jobs/mailer@default", "exited with code"],
  unplaced: ["jobs/train-model@default", "MiB of memory"],
  periodic: ["jobs/backup@default", "complete"],
  "periodic-logs": ["jobs/backup@default/logs", "Latest run: backup/periodic-"],
  logs: ["jobs/storefront@default/logs", "GET /products"],
  "logs-search": ["logs", "Last lines of failed tasks", () => see("GET /products")],
  versions: ["jobs/storefront@default/versions", "count = "],
  definition: ["jobs/storefront@default/definition", 'job "storefront"'],
  "job-services": ["jobs/search@default/services", "404 Not Found"],
  action: ["jobs/wiki@default", "42 pages", () => confirm("Run")],
  restart: ["jobs/wiki@default", "of 2 restarted", () => see("2 of 2 deployed").then(() => confirm("Restart"))],
  evaluations: ["jobs/train-model@default/evaluations", "blocked"],
  allocation: [`allocations/${alloc}`, "of 64 MiB"],
  files: [`allocations/${alloc}/files?path=/alloc/logs`, "main.stdout.0"],
  terminal: [
    `allocations/${alloc}/terminal`,
    "secrets",
    () => press("Connect").then(() => page.getByLabel("Terminal input").pressSequentially("ls\n")),
  ],
  nodes: ["clients", "% of"],
  gpus: ["clients/gpus", "83 °C"],
  node: [`clients/${rig}`, "83 °C"],
  attributes: [`clients/${rig}/attributes`, "kernel.name"],
  https: ["https", "The ingress is not enabled"],
  backups: ["backups", "No backups are set up"],
  content: ["content", "Upload a program or an archive"],
  profiles: ["profiles", "No profiles"],
  rollouts: ["rollouts", "No machine is waiting"],
  "agent-log": [`clients/${rig}/log`, "node is registered"],
  services: ["services", "0/2"],
  intentions: [
    "services/intentions",
    "storefront → wiki",
    () => confirm("Create", { Source: "storefront", Destination: "wiki" }),
  ],
  service: ["services/wiki@default", "200 OK"],
  health: ["health", "cannot reach the relay"],
  "new-target": [
    "health/notifications",
    "Chat ID",
    () => press("Add").then(() => page.getByLabel("Type").selectOption("telegram")),
  ],
  notifications: [
    "health/notifications",
    "was delivered",
    () => confirm("Add", { Name: "phone", URL: process.env.RECEIVER }).then(() => press("Test")),
  ],
  keys: ["keys", "dark-mode"],
  key: ["keys?key=shop/features/dark-mode", "2 B", () => press("Show")],
  volumes: ["storage", "wiki.app[0]"],
  variables: ["variables", "nomad/jobs/checkout"],
  variable: ["variables/var/nomad/jobs/checkout@default", "db_user"],
  "new-variable": ["variables/new", "Add an item"],
  servers: ["servers", "leader"],
  namespaces: ["namespaces", "research"],
  tokens: ["administration", "deploy"],
  policies: ["administration/policies", "Runs jobs"],
  policy: ["administration/policies/deploy", "write"],
  roles: ["administration/roles", "developers", () => confirm("Create", { Name: "developers", deploy: true })],
  token: ["settings/tokens", "Sign out"],
  changes: ["changes", "ACL.UpsertPolicies"],
  overview: ["", "cannot be placed"],
};

for (const [name, [path, text, prepare]] of Object.entries(PAGES)) {
  const wanted = new RegExp(process.argv[2] ?? "").test(name);
  if (!wanted && name !== "sign-in") continue;
  await page.goto(`${agent}/ui/${path}`);
  await prepare?.();
  await see(text);
  if (wanted) errors.push(...(await photograph(page, name, "html, .scroll")));
  if (name === "sign-in") {
    await page.getByLabel("Token").fill(rootToken);
    await press("Sign in");
  }
  console.log(errors.length > 0 ? `FAILED  ${name}\n${errors.join("\n")}` : `ok      ${name}`);
  if (errors.splice(0).length > 0) process.exitCode = 1;
}
await browser.close();
