// glance.js TEAM-TOKEN FILE: the page of the job "shop", the plan of FILE, the checklist, and tokens that last 30 days.
import assert from "node:assert/strict";
import { agent, call, launch, openPage, person, rootToken, until } from "./browser.js";
import { photograph } from "./screenshots.js";

const [teamToken, file] = process.argv.slice(2);
const browser = await launch();

async function signIn(token, path) {
  const { page } = await openPage(browser, { ignoreHTTPSErrors: true });
  page.setDefaultTimeout(120_000);
  await page.goto(`${agent}/ui/${path}`);
  await page.locator("input[type=password]").fill(token);
  await person(page).press("Sign in");
  return { page, ...person(page) };
}
const check = async ({ page }, name) => assert.deepEqual(await photograph(page, name), []);
const row = ({ page }, name) => page.getByRole("row", { name }).first().waitFor();

const team = await signIn(teamToken, "jobs/shop@default");
const { Detail, Versions, Data } = await call("GET", "/v1/job/shop/overview");
for (const text of [Detail, Versions[0].Origin, Data[0].Place, "last restored", "https://shop.example.org"])
  await team.page.locator(".glance").getByText(text).waitFor();
await row(team, /^migrate completed/);
await team.status("running");
await check(team, "job-glance");

await team.follow("Show backups");
await team.button("Restore").waitFor();
await team.follow("shop");
await team.follow("nomad/jobs/shop");
await team.see("PASSWORD");
await team.follow("Jobs");
await row(team, /shop.*1\/1/);

const admin = await signIn(rootToken, "");
const item = admin.page.locator(".checklist li", { hasText: "Declare the address" });
await item.waitFor();
await check(admin, "checklist");
await admin.button("Dismiss", item).click();
await item.waitFor({ state: "detached" });
assert.equal((await call("GET", "/v1/operator/checklist")).Items[3].State, "dismissed");
await admin.press("Restore dismissed");
await item.waitFor();

await admin.page.goto(`${agent}/ui/jobs/run`);
await admin.page.locator("input[type=file]").setInputFiles(file);
await admin.see('job "shop"');
await admin.press("Plan");
await admin.see("memory = 32 → 48");
await admin.page.screenshot({ path: "/src/build/screenshots/plan-words.png" });

await admin.page.goto(`${agent}/ui/administration`);
// A dialog keeps the choices that had been read when it opened.
await until("the form offers the policies", async () => {
  await admin.press("Create");
  await admin.see("Expires after");
  await admin.page.screenshot({ path: "/src/build/screenshots/token-form.png" });
  const offered = await admin.page.getByRole("dialog").getByRole("checkbox").count();
  await admin.press("Cancel");
  return offered;
});
await admin.confirm("Create", { Name: "monthly", team: true, "Expires after": "30d" });
const made = (await call("GET", "/v1/acl/tokens")).find((token) => token.Name === "monthly");
assert.equal(Date.parse(made.ExpirationTime) - Date.parse(made.CreateTime), 30 * 86_400_000);

await admin.page.goto(`${agent}/ui/clients/add`);
await admin.confirm("Create a join token", { "Expires after": "30d", Description: "monthly" });
const { Expires } = (await call("GET", "/v1/cluster/tokens")).find((token) => token.Description === "monthly");
assert.equal(Math.round((Date.parse(Expires) - Date.now()) / 86_400_000), 30);
await browser.close();
