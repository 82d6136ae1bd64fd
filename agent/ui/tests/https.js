// https.js enable DIRECTORY PEM-FILE: enables the ingress on its page, for the job "own" that asks for own.example.org.
// https.js edited: a new setting does not drop the owner's changes, and disabling and enabling keeps them.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { accessibilityFindings, agent, call, launch, openPage, person, rootToken } from "./browser.js";

const [part, directory, pemFile] = process.argv.slice(2);
const browser = await launch();
const { page } = await openPage(browser, { ignoreHTTPSErrors: true });
page.setDefaultTimeout(120_000);
const { button, confirm, follow, press, see } = person(page);
const dialog = page.getByRole("dialog");

await page.goto(`${agent}/ui/jobs/own@default`);
await page.locator("input[type=password]").fill(rootToken);
await press("Sign in");

if (part === "enable") {
  await follow("enable the ingress");
  await press("Enable");
  await dialog.getByLabel(/^Node/).selectOption("s1");
  await dialog.getByLabel("Use another").check();
  await dialog.getByLabel("Root certificate").fill(readFileSync(pemFile, "utf8"));
  await dialog.getByLabel("Image of Caddy").fill("steppe.internal/caddy:1");
  await dialog.getByLabel("ACME directory").fill("example.org");
  await button("Enable", dialog).click();
  await see("must be a URL");

  await dialog.getByLabel("ACME directory").fill(` ${directory} `);
  await button("Enable", dialog).click();
  await see("Point your names to");
  await page.getByRole("row", { name: /https:\/\/own.example.org.*served/ }).waitFor();
  assert.deepEqual(await accessibilityFindings(page), []);

  await follow("own");
  await page.locator('.addresses a[href="https://own.example.org"]').waitFor();

  await page.goto(`${agent}/ui/jobs/ingress@steppe`);
  await page.getByRole("row", { name: /ingress\/caddy steppe.internal\/caddy:1/ }).waitFor();
} else {
  const before = await call("GET", "/v1/job/ingress?namespace=steppe");
  await follow("HTTPS");
  await press("Change");
  await dialog.getByLabel("E-mail address").fill("ops@example.org");
  await button("Change", dialog).click();
  await see("The job differs from the one that ships");
  await press("Cancel");

  await press("Disable");
  await button("Disable", dialog).click();
  await press("Do it anyway");
  await dialog.first().waitFor({ state: "detached" });
  await confirm("Enable");
  await see("Point your names to");
  const after = await call("GET", "/v1/job/ingress?namespace=steppe");
  assert.deepEqual([after.Meta, after.TaskGroups], [before.Meta, before.TaskGroups]);
}
await browser.close();
