// A secret that is shown once stays until it is saved, and nothing of one sign-in is left for the next.
import assert from "node:assert/strict";
import { accessibilityFindings, agent, call, launch, openPage, person, rootToken } from "./browser.js";

const browser = await launch();
const { page } = await openPage(browser, { ignoreHTTPSErrors: true });
const { press, follow, see } = person(page);
const newToken = (Name) => call("PUT", "/v1/acl/token", { Name, Type: "management" });
const revoke = (token) => call("DELETE", `/v1/acl/token/${token.AccessorID}`);
const secret = () => page.getByRole("region", { name: "Secret", exact: true });

async function signIn(on, token) {
  await on.getByLabel("Token", { exact: true }).fill(token);
  await person(on).press("Sign in");
}

async function createToken(Name) {
  await press("Create");
  const dialog = page.getByRole("dialog");
  await dialog.getByLabel("Name").fill(Name);
  await dialog.getByLabel("Type").selectOption("management");
  await dialog.getByRole("button", { name: "Create" }).click();
  return secret().textContent();
}

const assertGone = async (text) => assert(!(await page.content()).includes(text), `the page still has ${text}`);

/** Also searches all that the page's scripts can still reach. */
async function assertForgotten(...texts) {
  const inspector = await page.context().newCDPSession(page);
  const chunks = [];
  inspector.on("HeapProfiler.addHeapSnapshotChunk", ({ chunk }) => chunks.push(chunk));
  await inspector.send("HeapProfiler.collectGarbage");
  await inspector.send("HeapProfiler.takeHeapSnapshot");
  const heap = chunks.join("");
  assert(heap.includes("X-Nomad-Token"));
  for (const text of texts) assert(!heap.includes(text), `the page's memory still has ${text}`);
}

// It outlasts other pages, and the end of a token that is replaced by its like.
const first = await newToken("admin");
await page.goto(`${agent}/ui/administration`);
await signIn(page, first.SecretID);
let made = await createToken("ci");
await follow("Jobs");
await see(made);
assert.deepEqual(await accessibilityFindings(page), []);
await page.screenshot({ path: "/src/build/screenshots/new-secret.png" });
await revoke(first);
await see("Your token has expired");
assert(await secret().isHidden());
const second = await newToken("admin");
await signIn(page, second.SecretID);
await see(made);
await press("I have saved it");
await assertGone(made);

// Another user signs in after the token has ended.
await follow("Access");
made = await createToken("deploy");
await follow("Jobs");
await press("Run a job");
await page.getByLabel("Variables", { exact: true }).fill("typed-password");
await revoke(second);
await see("Your token has expired");
await signIn(page, rootToken);
await see("Job file");
await assertGone(made);
assert.equal(await page.getByLabel("Variables", { exact: true }).inputValue(), "");

// The user signs out in another tab, while a dialog is open.
await follow("Access");
made = await createToken("backup");
await press("Create");
const tab = await page.context().newPage();
await tab.goto(`${agent}/ui/settings/tokens`);
await person(tab).press("Sign out");
await page.getByRole("dialog").waitFor({ state: "detached" });
await assertGone(made);
await tab.close();

// A dialog is out of sight when its token ends. Its like gets it back, and another user gets nothing.
const value = `value-${crypto.randomUUID()}`;
await call("PUT", "/v1/keys", { key: "private", value: btoa(value) });
let own = await newToken("keeper");
await page.goto(`${agent}/ui/keys?key=private`);
await signIn(page, own.SecretID);
await press("Edit");
await revoke(own);
await see("Your token has expired");
await page.getByRole("dialog").waitFor({ state: "hidden" });
own = await newToken("keeper");
await signIn(page, own.SecretID);
await page.getByRole("dialog").waitFor();
await press("Cancel");

// The answer to a request of one user comes when the next has signed in.
await follow("Access");
const late = Promise.withResolvers();
const held = Promise.withResolvers();
await page.route("**/v1/acl/token", async (route) => {
  const response = await route.fetch();
  held.resolve((await response.json()).SecretID);
  await late.promise;
  await route.fulfill({ response });
});
await press("Create");
await page.getByRole("dialog").getByLabel("Name").fill("late");
await page.getByRole("dialog").getByLabel("Type").selectOption("management");
await page.getByRole("dialog").getByRole("button", { name: "Create" }).click();
made = await held.promise;
await revoke(own);
await see("Your token has expired");
await signIn(page, rootToken);
await see("(yours)");
late.resolve();
await page.unrouteAll({ behavior: "wait" });
await follow("Jobs");
await see("Run a job");
await assertGone(made);
await assertForgotten(made, value, btoa(value));
await browser.close();
