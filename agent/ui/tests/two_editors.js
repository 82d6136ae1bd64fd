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
const [slower, faster] = [await signedIn(), await signedIn()];
const both = (step) => Promise.all([slower, faster].map(step));

await call("PUT", "/v1/acl/policy/shared", { Name: "shared", Rules: 'node { policy = "read" }' });
await both((one) => one.open("administration/policies/shared"));
await slower.press("Edit");
await faster.confirm("Edit", { Rules: 'agent { policy = "read" }' });
await slower.dialog.getByLabel("Description").fill("the later edit");
await slower.submit("Edit");
await slower.see("has changed since it was read");
assert.equal(await slower.dialog.getByLabel("Description").inputValue(), "the later edit");
assert.match((await call("GET", "/v1/acl/policy/shared")).Rules, /^agent/);

await call("PUT", "/v1/acl/role", { Name: "crew", Policies: [{ Name: "shared" }] });
await both((one) => one.open("administration/roles"));
await slower.press("Edit");
await faster.confirm("Edit", { Description: "the earlier edit" });
await slower.submit("Edit");
await slower.see("has changed since it was read");
assert.equal((await call("GET", "/v1/acl/role/name/crew")).Description, "the earlier edit");
await assert.rejects(call("PUT", "/v1/acl/role?cas=1", await call("GET", "/v1/acl/role/name/crew")), /409/);
await assert.rejects(
  call("PUT", "/v1/acl/policy/shared?cas=0", { Name: "shared", Rules: 'node { policy = "read" }' }),
  /409.*exists already/,
);

async function planProfile(one, server) {
  await one.open("edit-profile");
  const text = `profile "lab" {}\ntime { servers = ["${server}"] }\n`;
  await one.page.getByRole("textbox", { name: "Profile file" }).fill(text);
  await one.press("Plan");
  await one.see("time.servers");
}
await planProfile(slower, "slower.lan");
await planProfile(faster, "faster.lan");
await faster.confirm("Apply");
await slower.press("Apply");
await slower.submit("Apply");
await slower.see("has changed since the plan");
assert.match((await call("GET", "/v1/profile/lab/text")).Text, /faster\.lan/);
await slower.press("Cancel");

await slower.follow("Jobs");
await slower.press("Run a job");
await slower.page.getByRole("textbox", { name: "Job file" }).fill("# half done");
await slower.page.goBack();
await slower.page.goBack();
await slower.see("slower.lan");
await slower.follow("Jobs");
await slower.press("Run a job");
await slower.see("half done");
assert.deepEqual(await accessibilityFindings(slower.page), []);
await slower.page.screenshot({ path: "/src/build/screenshots/unsaved-text.png" });
await slower.press("Discard it");
await slower.see('job "example"');
await browser.close();
