// teams.js TOKEN FILE: an administrator makes tokens on a cluster of three servers, and a team grants its job a variable.
import assert from "node:assert/strict";
import { accessibilityFindings, agent, launch, openPage, person, rootToken } from "./browser.js";

const [teamToken, file] = process.argv.slice(2);
const browser = await launch();

async function signIn(token, path) {
  const { page } = await openPage(browser, { ignoreHTTPSErrors: true });
  await page.goto(`${agent}/ui/${path}`);
  await page.locator("input[type=password]").fill(token);
  await person(page).press("Sign in");
  return { page, ...person(page) };
}

const admin = await signIn(rootToken, "administration");
await admin.see("deployer");
await admin.press("Create");
assert.deepEqual(await accessibilityFindings(admin.page), []);
await admin.press("Cancel");
await admin.confirm("Create", { Name: "both", deployer: true, reader: true, "Expires after": "90m" });
await admin.see("deployer, reader");

await admin.page.goto(`${agent}/ui/clients/add`);
await admin.confirm("Create a join token", { "Expires after": "90m", Description: "by default" });
await admin.page.getByRole("row", { name: /by default.*client/ }).waitFor();

const team = await signIn(teamToken, "jobs/run");
await team.page.locator("input[type=file]").setInputFiles(file);
await team.see("shared/db");
await team.press("Plan");
await team.see("Beyond the job's namespace");
await team.press("Grant");
await team.button("Grant").waitFor({ state: "detached" });
await browser.close();
