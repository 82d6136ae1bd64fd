// A person's way through the UI, step by step. tests/integration/ui/ui.sh starts the agents.
import assert from "node:assert/strict";
import { readFile, writeFile } from "node:fs/promises";
import { accessibilityFindings, agent, call, launch, openPage, person, rootToken, runJob, until } from "./browser.js";
import { startProxy } from "./proxy.js";

const MARKUP = "<img src=x onerror=alert(1)>";
const SOURCE = `variable "script" {}
job "web" {
  name = "web ${MARKUP}"
  meta { note = "meta ${MARKUP}" }
  update {
    max_parallel     = 2
    min_healthy_time = "200ms"
  }
  group "app" {
    restart {
      attempts = 0
      mode     = "fail"
    }
    migrate { min_healthy_time = "200ms" }
    task "server" {
      driver = "raw_exec"
      config {
        command = "/bin/sh"
        args    = ["-c", var.script]
      }
      resources { memory = 32 }
    }
  }
}`;
const WORKING = `script = "echo 'log ${MARKUP}'; echo grüße; echo '${MARKUP}' >local/page.html; exec sleep 600"`;
const small = (id, more) => `job "${id}" {
  ${more}
  group "g" {
    task "t" {
      driver = "raw_exec"
      config { command = "/bin/true" }
    }
  }
}`;

const proxy = await startProxy(agent, "/some/prefix");
const browser = await launch();
const { page, errors } = await openPage(browser);
const { button, press, follow, see, status, confirm } = person(page);
page.on("request", (sent) => {
  const url = sent.url().replace(/^blob:/, "");
  if (![new URL(proxy.url).origin, agent, process.env.PROVIDER].some((own) => url.startsWith(own)))
    errors.push(`a request for ${url}`);
});
const menu = (name) => page.getByRole("navigation", { name: "Main" }).getByText(name).click();
const tab = (name) => page.getByRole("navigation", { name: "Sections" }).getByText(name).click();
const openJob = () => page.goto(`${proxy.url}/ui/jobs/web@default`);
const accessible = async () => assert.deepEqual(await accessibilityFindings(page), []);
const noMarkup = async () => assert.equal(await page.locator("main img").count(), 0);
const running = async () =>
  (await call("GET", "/v1/job/web/allocations")).filter((alloc) => alloc.ClientStatus === "running");
async function signIn(secret) {
  await page.getByLabel("Token").fill(secret);
  await page.keyboard.press("Enter");
}

const steps = {
  async "the link of steppe ui -authenticate signs in"() {
    await page.goto(process.env.SIGN_IN_URL);
    await see("Bootstrap Token");
    await see("Run your first job");
    assert.equal(page.url(), `${agent}/ui/`);
    assert.equal(await page.getByText("staging").evaluate((label) => getComputedStyle(label).color), "rgb(0, 0, 0)");
  },
  async "behind a proxy, a wrong token is explained and a right one signs in"() {
    await page.goto(`${proxy.url}/ui/jobs`);
    await signIn("00000000-0000-4000-8000-000000000000");
    await see("is not known here");
    await accessible();
    await signIn(rootToken);
    await see("No jobs yet");
  },
  async "a job runs from text and becomes healthy"() {
    await press("Run a job");
    await page.getByRole("textbox", { name: "Job file" }).fill(SOURCE);
    await page.getByLabel("Variables").fill(WORKING);
    await accessible();
    await press("Plan");
    await page.getByText("The new job, with all its defaults").click();
    await see("All allocations can be placed");
    await see('+     command = "/bin/sh"');
    await press("Run");
    await see("1 of 1 deployed");
    await status("running");
    await see(`web ${MARKUP}`);
    await see(`meta ${MARKUP}`);
    await noMarkup();
    await accessible();
    assert.equal(proxy.openSockets(), 1);
  },
  async "its logs are shown, filtered and downloaded"() {
    await follow((await running())[0].ID.slice(0, 8));
    await see("Task server");
    await tab("Logs");
    await see(`log ${MARKUP}`);
    await noMarkup();
    await page.getByLabel("Filter lines").fill("GRÜ");
    await see("1 matching line");
    const [download] = await Promise.all([page.waitForEvent("download"), press("Download")]);
    assert.equal(await readFile(await download.path(), "utf8"), `log ${MARKUP}\ngrüße\n`);
    await accessible();
  },
  async "its files stay text"() {
    await tab("Files");
    for (const name of ["server/", "local/", "page.html"]) await follow(name);
    await page.getByLabel("Content of the file").getByText(MARKUP).waitFor();
    await noMarkup();
    const file = `${agent}/v1/client/fs/cat/${(await running())[0].ID}?path=server/local/page.html`;
    const { headers } = await fetch(file, { headers: { "X-Nomad-Token": rootToken } });
    assert.deepEqual([headers.get("Content-Type"), headers.get("X-Content-Type-Options")], ["text/plain", "nosniff"]);
  },
  async "its terminal runs a command"() {
    await tab("Terminal");
    await press("Connect");
    await page.getByLabel("Terminal input").pressSequentially("echo $NOMAD_TASK_NAME-$((6*7))\n");
    await see("server-42");
    await accessible();
  },
  async "it is scaled, and the logs of both instances are merged"() {
    await follow("web");
    await confirm("Scale", { Count: "2" });
    await see("2 of 2 deployed");
    await tab("Logs");
    for (const alloc of await running()) await see(`${alloc.ID.slice(0, 8)} grüße`);
  },
  async "its logs are searched"() {
    await follow("Search older lines");
    await page.getByLabel("Pattern").fill(`LOG ${MARKUP}`);
    await press("Search");
    await page.getByText("grüße").first().waitFor({ state: "detached" });
    await see(`log ${MARKUP}`);
    await page.getByLabel("Pattern").fill("^log .");
    await press("Search");
    await see("No line matches.");
    await page.getByLabel("Regular expression").check();
    await see(`log ${MARKUP}`);
    await noMarkup();
    await page.goBack();
  },
  async "it is broken, and the page says why"() {
    await press("Edit");
    await see('variable "script"');
    assert.equal(await page.getByLabel("Variables").inputValue(), WORKING);
    await page.getByLabel("Variables").fill('script = "echo no database >&2; exit 3"');
    await press("Plan");
    await press("Run");
    await see('Task "server" exited with code 3.');
    await see("no database");
    await status("failing");
    await page.emulateMedia({ colorScheme: "dark" });
    await accessible();
    await follow("Read its output");
    await see("no database");
  },
  async "it is reverted"() {
    await follow("web");
    await tab("Versions");
    await see("count = 1 → 2");
    await accessible();
    await confirm("Revert");
    await see("Deployment of version 3");
    await see("2 of 2 deployed");
  },
  async "a job that cannot be placed names the reasons and the nodes"() {
    const constraint = 'constraint {\n attribute = "${meta.rack}"\n value = "r1"\n}';
    await runJob(small("huge", constraint).replace("config {", "resources { memory = 4194304 }\nconfig {"));
    await menu("Overview");
    await see("cannot be placed");
    await accessible();
    await follow("huge");
    await see("it needs 4194304 MiB of memory");
    await press("Edit");
    await see('job "huge"');
    await press("Plan");
    await see(
      "1 node does not meet the constraint ${meta.rack} = r1 (rig-2); 1 node does not have 4 TiB of memory free (node-1).",
    );
  },
  async "a node is drained"() {
    const [{ NodeName, NodeID }] = await running();
    await menu("Nodes");
    await follow(NodeName);
    await page.getByRole("img", { name: /^Memory over/ }).waitFor();
    await accessible();
    await confirm("Drain");
    await status("ineligible");
    await until(
      "the job has moved",
      async () => (await running()).filter((alloc) => alloc.NodeID !== NodeID).length === 2,
    );
    await press("Make eligible");
    await status("ready");
  },
  async "the heat map shows each GPU"() {
    await menu("Nodes");
    await tab("GPUs");
    await see("83 °C");
    await page.getByLabel("Sensor").selectOption("Power");
    await see("182 W");
  },
  async "several jobs stop at once, the filter is in the address, and a stopped job starts again"() {
    await menu("Jobs");
    await page.getByLabel("Select all").check();
    await confirm("Stop");
    await page.goto(`${proxy.url}/ui/jobs?status=stopped&search=web`);
    await page.getByRole("row").filter({ hasText: "stopped" }).waitFor();
    await accessible();
    await follow(`web ${MARKUP}`);
    await press("Start");
    await status("running");
    await see("2 of 2 deployed");
    await confirm("Restart");
    await see(/[01] of 2 restarted/);
  },
  async "canaries are promoted"() {
    const Job = await call("GET", "/v1/job/web");
    Job.TaskGroups[0].Update.Canary = 1;
    Job.TaskGroups[0].Tasks[0].Env = { EDITION: "2" };
    await call("PUT", "/v1/jobs", { Job });
    await status("needs promotion");
    await see("1 of 2 healthy");
    await confirm("Promote");
    await see("2 of 2 deployed");
  },
  async "a job is dispatched"() {
    await runJob(small("report", 'type = "batch"\nparameterized { meta_required = ["day"] }'));
    await menu("Jobs");
    await follow("report");
    await confirm("Dispatch", { day: "Monday" });
    await see("Monday");
    await status("completed");
    // Its id has a slash, which Nomad's links encode.
    for (const url of [page.url(), page.url().replace("report/", "report%2F")]) {
      await page.goto(url);
      await see("Monday");
    }
  },
  async "a variable is written and stays hidden until asked for"() {
    await menu("Variables");
    await follow("Create");
    for (const [label, text] of Object.entries({ Path: "shop/db", Key: "password", Value: "sesame" }))
      await page.getByLabel(label, { exact: true }).fill(text);
    await press("Save");
    await see("••••");
    await press("Show values");
    await see("sesame");
  },
  async "a key is created, edited and deleted"() {
    await menu("More");
    await menu("Keys");
    await confirm("Create", { Key: "shop/motto", Value: "old" });
    await follow("shop/motto");
    await confirm("Edit", { Value: `grüße ${MARKUP}` });
    await press("Show");
    await see(`grüße ${MARKUP}`);
    await confirm("Delete");
    await see("No keys");
  },
  async "a volume is created, listed once and deleted"() {
    await menu("Volumes");
    await confirm("Create", { "Name(?!space)": "scratch" });
    const row = page.getByRole("row").filter({ hasText: "scratch" });
    await row.getByText(/\d (Ki)?B$/).waitFor();
    assert.equal(await row.count(), 1);
    await confirm("Delete", { Name: "scratch" });
    await row.waitFor({ state: "detached" });
  },
  async "a volume is exported, moved, and taken along when its node is replaced"() {
    const copy = async (state) => (await call("GET", "/v1/volumes?type=host")).find((one) => one.State === state);
    await confirm("Create", { "Name(?!space)": "photos" });
    await until("the volume is ready", () => copy("ready"));
    const first = await copy("ready");
    await writeFile(`${(await call("GET", `/v1/volume/host/${first.ID}`)).HostPath}/cat`, "grüße");
    const [download] = await Promise.all([page.waitForEvent("download"), confirm("Export")]);
    assert.match(await readFile(await download.path(), "utf8"), /cat\0.*grüße\0/s);

    await confirm("Move");
    await until("the volume has moved", async () => (await copy("moved")) && copy("ready"));
    await call("DELETE", `/v1/volume/host/${first.ID}`);
    const { Name } = await call("GET", `/v1/node/${(await copy("ready")).NodeID}`);
    await menu("Nodes");
    await follow(Name);
    await confirm("Replace");
    await status("ineligible");
    assert.equal((await copy("ready")).NodeID, first.NodeID);
    await press("Make eligible");
    await status("ready");
  },
  async "a lost connection is shown, and recovered from"() {
    await menu("Namespaces");
    proxy.cut(true);
    await see("Live updates are interrupted");
    await call("PUT", "/v1/namespace/meanwhile", { Name: "meanwhile" });
    await see("meanwhile");
    proxy.cut(false);
    await page.getByRole("alert").waitFor({ state: "detached" });
    // The browser itself logs each refused connection.
    errors.splice(0, errors.length, ...errors.filter((error) => !error.startsWith("WebSocket connection to")));
  },
  async "the socket refuses what is not a read of the API"() {
    const talk = (...messages) =>
      page.evaluate(
        ([url, messages]) =>
          new Promise((resolve) => {
            const socket = new WebSocket(url);
            socket.onopen = () => messages.forEach((message) => socket.send(message));
            socket.onmessage = (event) => (resolve(JSON.parse(event.data).Status), socket.close());
            socket.onclose = (event) => resolve(event.code);
          }),
        [`${proxy.url.replace("http", "ws")}/v1/multiplex`, messages],
      );
    const waits = (ID) => JSON.stringify({ ID, Path: "/v1/acl/auth-methods?index=999999" });
    assert.equal(await talk('{"ID": 1, "Path": "/v1/nodes"}'), 403);
    assert.equal(await talk('{"ID": 1, "Path": "/ui/"}'), 400);
    assert.equal(await talk('{"ID": 1, "Method": "PUT"}'), 1008);
    assert.equal(await talk(waits(1), waits(1)), 1008);
    assert.equal(await talk(...Array.from({ length: 65 }, (_, i) => waits(i + 1))), 429);
  },
  async "single sign-on gives a token whose controls follow its rights"() {
    await menu("Access");
    await tab("Policies");
    await confirm("Create", {
      Name: "scaler",
      Rules: 'namespace "default" { capabilities = ["read-job", "scale-job"] }',
    });
    const Config = {
      OIDCDiscoveryURL: process.env.PROVIDER,
      OIDCClientID: "cluster",
      OIDCClientSecret: "secret",
      OIDCEnablePKCE: true,
      AllowedRedirectURIs: [`${proxy.url}/ui/settings/tokens`],
    };
    await call("PUT", "/v1/acl/auth-method", {
      Name: "sso",
      Type: "OIDC",
      TokenLocality: "local",
      MaxTokenTTL: "10m",
      Config,
    });
    await call("PUT", "/v1/acl/binding-rule", { AuthMethod: "sso", BindType: "policy", BindName: "scaler" });
    await follow("Bootstrap Token");
    await press("Sign out");
    await see("Continue with sso");
    await openJob();
    await press("Continue with sso");
    await see("2 of 2 deployed");
    await until("Scale is enabled", () => button("Scale").isEnabled());
    for (const name of ["Stop", "Restart", "Edit"]) assert(await button(name).isDisabled(), name);
    await tab("Logs");
    await see("You may not read logs");
  },
  async "a revoked token is noticed, and signing in returns to the page"() {
    const own = (await call("GET", "/v1/acl/tokens")).find((token) => token.Type === "client");
    await call("DELETE", `/v1/acl/token/${own.AccessorID}`);
    await see("Your token has expired");
    await signIn(rootToken);
    await see("grüße");
  },
};

for (const [name, step] of Object.entries(steps)) {
  const began = Date.now();
  try {
    await step();
    assert.deepEqual(errors, []);
    console.log(`ok      ${name} (${((Date.now() - began) / 1000).toFixed(1)} s)`);
  } catch (error) {
    console.log(
      `FAILED  ${name}\n${error.stack}\n${errors.join("\n")}\n--- ${page.url()}\n${await page.locator("#app").innerText()}`,
    );
    process.exitCode = 1;
    break;
  }
}
await browser.close();
process.exit();
