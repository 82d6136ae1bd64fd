// Two people edit the same objects, and no change is lost unannounced. Unsaved text outlasts another page.
import assert from "node:assert/strict";
import { accessibilityFindings, agent, call, launch, openPage, person, rootToken } from "./browser.js";

const browser = await launch();

async function signedIn() {
  const { page } = await openPage(browser, { ignoreHTTPSErrors: true });
  await page.goto(`${agent}/ui/jobs`);
  await page.locator("input[type=password]").fill(rootToken);
  await page.keyboard.press("Enter");
  await person(page).see("Run a job");
  const dialog = page.getByRole("dialog");
  const submit = (name) => dialog.getByRole("button", { name, exact: true }).click();
  return { page, dialog, submit, open: (path) => page.goto(`${agent}/ui/${path}`), ...person(page) };
}
const [ann, bob] = [await signedIn(), await signedIn()];
const both = (step) => Promise.all([ann, bob].map(step));

await call("PUT", "/v1/acl/policy/shared", { Name: "shared", Rules: 'node { policy = "read" }' });
await both((one) => one.open("administration/policies/shared"));
await ann.press("Edit");
await bob.confirm("Edit", { Rules: 'agent { policy = "read" }' });
await ann.dialog.getByLabel("Description").fill("by Ann");
await ann.submit("Edit");
await ann.see("has changed since it was read");
assert.equal(await ann.dialog.getByLabel("Description").inputValue(), "by Ann");
assert.match((await call("GET", "/v1/acl/policy/shared")).Rules, /^agent/);

await call("PUT", "/v1/acl/role", { Name: "crew", Policies: [{ Name: "shared" }] });
await both((one) => one.open("administration/roles"));
await ann.press("Edit");
await bob.confirm("Edit", { Description: "by Bob" });
await ann.submit("Edit");
await ann.see("has changed since it was read");
assert.equal((await call("GET", "/v1/acl/role/name/crew")).Description, "by Bob");

async function planProfile(one, server) {
  await one.open("edit-profile");
  const text = `profile "lab" {}\ntime { servers = ["${server}"] }\n`;
  await one.page.getByRole("textbox", { name: "Profile file" }).fill(text);
  await one.press("Plan");
  await one.see("time.servers");
}
await planProfile(ann, "ann.lan");
await planProfile(bob, "bob.lan");
await bob.confirm("Apply");
await ann.press("Apply");
await ann.submit("Apply");
await ann.see("has changed since the plan");
assert.match((await call("GET", "/v1/profile/lab/text")).Text, /bob\.lan/);
await ann.press("Cancel");

await ann.follow("Jobs");
await ann.press("Run a job");
await ann.page.getByRole("textbox", { name: "Job file" }).fill("# half done");
await ann.page.goBack();
await ann.page.goBack();
await ann.see("ann.lan");
await ann.follow("Jobs");
await ann.press("Run a job");
await ann.see("half done");
assert.deepEqual(await accessibilityFindings(ann.page), []);
await ann.page.screenshot({ path: "/src/build/screenshots/unsaved-text.png" });
await ann.press("Discard it");
await ann.see('job "example"');
await browser.close();
