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
await see("compose.yaml:4: services.web.cpus: no effect");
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
  assert.deepEqual((await call("GET", `/v1/var/${Path}`)).Items, { PASSWORD: "sesame", PASSWORD__2: "changed" });
  assert.equal(JSON.stringify(await call("GET", "/v1/job/pasted")).includes("PASSWORD__2"), password === "changed");
}
await browser.close();
