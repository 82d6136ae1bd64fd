// compose_file.js FILE: the job editor runs a Compose file as the project "pasted", with a secret from its .env.
import assert from "node:assert/strict";
import { agent, call, launch, openPage, person } from "./browser.js";

const browser = await launch();
const { page } = await openPage(browser);
const { press, see } = person(page);

await page.goto(`${agent}/ui/jobs/run`);
await page.locator("input[type=file]").setInputFiles(process.argv[2]);
await page.getByLabel("Project name").fill("pasted");
await page.getByLabel("Variables, as in .env").fill("PASSWORD='open");
await press("Plan");
await see(".env:1: the value's quote is never closed");

await page.getByLabel("Variables, as in .env").fill("PASSWORD=sesame");
await press("Plan");
await see("compose.yaml:4: services.web.attach: no effect");
assert.deepEqual(await call("GET", "/v1/vars?prefix=nomad/jobs/pasted"), []);
await press("Run");
await page.waitForURL("**/jobs/pasted@default");
assert(!JSON.stringify(await call("GET", "/v1/job/pasted/submission?version=0")).includes("sesame"));

// A changed secret gets a new item, so the earlier version keeps its own.
const [{ Path }] = await call("GET", "/v1/vars?prefix=nomad/jobs/pasted");
for (const password of ["changed", "sesame"]) {
  await page.goto(`${agent}/ui/jobs/run`);
  await page.locator("input[type=file]").setInputFiles(process.argv[2]);
  await page.getByLabel("Project name").fill("pasted");
  await page.getByLabel("Variables, as in .env").fill(`PASSWORD=${password}`);
  await press("Plan");
  await press("Run");
  await page.waitForURL("**/jobs/pasted@default");
  const { Items, ComposeGiven } = await call("GET", `/v1/var/${Path}`);
  assert.deepEqual(Items, { PASSWORD: "sesame", PASSWORD__2: "changed" });
  assert.deepEqual(
    ComposeGiven.map(({ Item }) => Item),
    [password === "changed" ? "PASSWORD__2" : "PASSWORD"],
  );
  assert.equal(JSON.stringify(await call("GET", "/v1/job/pasted")).includes("PASSWORD__2"), password === "changed");
}

// A second file without a name is a second project, and a foreign file does not replace a named one.
const service = (name) => `  ${name}: {image: "busybox:1", command: sleep 9999, stop_signal: SIGKILL}\n`;
const open = (...names) =>
  page.locator("input[type=file]").setInputFiles({
    name: "compose.yaml",
    mimeType: "text/yaml",
    buffer: Buffer.from(`# my own words\nservices:\n${names.map(service).join("")}`),
  });
for (const project of ["app", "app-2"]) {
  await page.goto(`${agent}/ui/jobs/run`);
  await open("one", "two");
  await page.getByLabel("Project name").fill("pasted");
  await press("Plan");
  await see("this file has none of its services (web)");
  await press("Run");
  await page.getByRole("dialog", { name: "This does harm" }).getByRole("button", { name: "Cancel" }).click();
  await see("You have not agreed");
  await press("Dismiss");
  await press("Back");
  await page.getByLabel("Project name").fill("");
  await press("Plan");
  await press("Run");
  await page.waitForURL(`**/jobs/${project}@default`);
}

// The editor has the YAML and its variables, and its plan names a service that is removed.
await page.goto(`${agent}/ui/jobs/pasted@default/edit`);
assert.equal(await page.getByLabel("Variables, as in .env").inputValue(), "PASSWORD=sesame");
await page.goto(`${agent}/ui/jobs/app@default/edit`);
await see("# my own words");
await open("one", "three");
await see("three:");
await press("Plan");
await see("Services that are removed: two");
await press("Run");
await page.waitForURL("**/jobs/app@default");
const groups = async (id) => (await call("GET", `/v1/job/${id}`)).TaskGroups.map((group) => group.Name).join();
assert.deepEqual([await groups("app"), await groups("app-2")], ["one,three", "one,two"]);
for (const project of ["app", "app-2"]) await call("DELETE", `/v1/job/${project}?purge=true`);
await browser.close();
