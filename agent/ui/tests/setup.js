// setup.js ADDRESS CODE ADDRESS CODE [JOB-FILE]: sets up two blank machines as one cluster, and runs the job on it.
// Each has a disk vda with a partition "<b>Photos</b>". SHOTS names a folder for screenshots.
// The file STEP_SEEN is created once the page has shown the installer's step.
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { accessibilityFindings, launch, openPage, person } from "./browser.js";

const [first, firstCode, second, secondCode, jobFile] = process.argv.slice(2);
const browser = await launch();
const ok = (what) => console.log(`ok      ${what}`);

async function check(page, name) {
  if (process.env.SHOTS) await page.screenshot({ path: `${process.env.SHOTS}/${name}.png`, fullPage: true });
  assert.deepEqual(await accessibilityFindings(page), []);
}

/** Three inputs: the code, the name and the disk. */
async function begin(address, code, name) {
  const { page } = await openPage(browser, { ignoreHTTPSErrors: true });
  page.setDefaultTimeout(jobFile ? 900_000 : 60_000);
  await page.goto(`https://${address}:4646/`);
  await page.getByLabel("Code on").fill("AAAAA-AAAAA");
  await person(page).see("That is not the code");

  // The code is sent twice, as by Enter on a slow machine.
  let readings = 0;
  page.on("request", (request) => request.url().endsWith("/setup/hardware") && readings++);
  await page.getByLabel("Code on").evaluate((field, value) => {
    field.value = value;
    field.dispatchEvent(new Event("input"));
    field.form.requestSubmit();
  }, code);
  await page.getByLabel("Name", { exact: true }).fill(name);
  const disk = page.getByLabel(/vda.*Erases: <b>Photos<\/b>/);
  assert(!(await disk.isChecked()));
  await disk.check();
  assert.equal(readings, 1);
  return page;
}

async function install(page) {
  const encryption = page.getByLabel("Encrypt the disk");
  if (await encryption.isEnabled()) await encryption.selectOption("No");
  await person(page).press("Erase vda and install");
  await page.locator("#restart:visible, #problem:visible").waitFor();
  return page.locator("#problem").textContent();
}

async function newToken(page) {
  const dialog = page.getByRole("dialog");
  await person(page).press("Create a join token");
  await dialog.getByLabel("Role").selectOption("server");
  await person(page).button("Create a join token", dialog).click();
  return page.getByRole("region", { name: "Join token", exact: true }).textContent();
}

const page = await begin(first, firstCode, "first");
const { press, follow, see, confirm } = person(page);
await check(page, "choices");
const installation = install(page);
// Only a stand-in waits in one step. A real installer may pass any of them between two polls.
await see(process.env.STEP_SEEN ? /Step: write the image/ : /Step: \w/);
if (process.env.STEP_SEEN) writeFileSync(process.env.STEP_SEEN, "");
ok("the page names the installer's step");
assert.equal(await installation, "");

await page.reload();
await page.getByLabel("Code on").fill(firstCode);
await see(/[0-9a-f-]{36}/);
await check(page, "installed");
ok("the first machine is installed, and a reload loses no token");

await press("Restart");
await page.waitForURL("**/ui/");
await follow("Nodes");
await see("first");
ok("it restarts, and leads to the web UI, signed in");

await follow("Add a machine");
const revoked = await newToken(page);
await confirm("Revoke");
const token = await newToken(page);
const [file] = await Promise.all([page.waitForEvent("download"), press("Download steppe.hcl")]);
assert(readFileSync(await file.path(), "utf8").includes(`token = "${token}"`));
await check(page, "add-machine");

const other = await begin(second, secondCode, "second");
await other.locator("#network").evaluate((details) => (details.open = true));
await other.getByLabel("Registry mirror").fill(`http://${first}:5000`);
await other.getByLabel("Join token").fill(revoked);
assert.match(await install(other), /was revoked/);
await other.getByLabel("Join token").fill(token);
assert.equal(await install(other), "");
await person(other).press("Restart");
await other.locator(`a[href="https://${first}:4646/ui/clients"]`).waitFor();

await follow("Nodes");
await page.getByRole("row", { name: /second.*ready/ }).waitFor();
ok("the second machine refuses a revoked token, and joins with a good one");

if (jobFile) {
  await follow("Jobs");
  await press("Run a job");
  await page.getByRole("textbox", { name: "Job file" }).fill(readFileSync(jobFile, "utf8"));
  await press("Plan");
  await press("Run");
  await see("2 of 2 deployed");
  await check(page, "job");
  ok("a container job runs from the UI");
}
await browser.close();
