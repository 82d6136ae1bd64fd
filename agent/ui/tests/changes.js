// changes.js TEAM-TOKEN: the page Changes, after what tests/integration/security/who_did_what.sh has done.
import assert from "node:assert/strict";
import { agent, launch, openPage, person, rootToken } from "./browser.js";
import { photograph } from "./screenshots.js";

const browser = await launch();

async function signedIn(token) {
  const { page } = await openPage(browser, { ignoreHTTPSErrors: true });
  await page.goto(`${agent}/ui/settings/tokens`);
  await page.locator("input[type=password]").fill(token);
  await person(page).press("Sign in");
  await page.locator("input[type=password]").waitFor({ state: "detached" });
  await person(page).follow("Changes");
  return page;
}

const page = await signedIn(rootToken);
const { see } = person(page);
const rows = page.getByRole("region", { name: "Changes" }).locator("tbody tr");
await see("Allocations.Exec");
assert.deepEqual(await photograph(page, "changes-of-a-day", "html, .scroll"), []);

await page.getByLabel("Token or address").fill(" <b>Second ");
await page.getByLabel("Object or action").fill("anonymous");
await page.keyboard.press("Enter");
await rows.nth(2).waitFor({ state: "detached" });
assert.match(await rows.last().innerText(), /<b>second.*10\.96\.0\.254.*ACL\.UpsertPolicies anonymous.*done/s);

await page.getByLabel("To", { exact: true }).fill("2020-01-01T00:00");
await see("No record matches");

const team = await signedIn(process.argv[2]);
await person(team).see("Job.Register");
assert.doesNotMatch(await team.locator("main").innerText(), /ACL\.|billing/);
await browser.close();
