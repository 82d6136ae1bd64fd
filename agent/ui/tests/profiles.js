// Writes, changes, reverts and deletes a profile in the browser. SHOTS names a folder for screenshots.
import assert from "node:assert/strict";
import { accessibilityFindings, agent, launch, openPage, person, rootToken } from "./browser.js";

const browser = await launch();
const { page } = await openPage(browser, { ignoreHTTPSErrors: true });
page.setDefaultTimeout(120_000);
const { confirm, follow, press, see, status } = person(page);

async function inspect(name) {
  if (process.env.SHOTS) await page.screenshot({ path: `${process.env.SHOTS}/${name}.png`, fullPage: true });
  assert.deepEqual(await accessibilityFindings(page), []);
}

async function plan(settings) {
  await page.getByRole("textbox", { name: "Profile file" }).fill(`profile "browser" {}\n${settings}\n`);
  await press("Plan");
}

await page.goto(`${agent}/ui/profiles`);
await page.locator("input[type=password]").fill(rootToken);
await page.keyboard.press("Enter");

await press("New profile");
await plan("kernal {}");
await see(/profile:2.*did you mean "kernel"/);
await plan('time { servers = ["one.lan"] }');
await see("time.servers");
await inspect("profile-plan");
await confirm("Apply");
await see("version 1");

await press("Edit");
await see("one.lan");
await plan('time { servers = ["two.lan"] }');
await confirm("Apply");
await see("version 2");
await confirm("Revert");
await see("version 3");
await inspect("profile");

await follow("Profiles");
await follow("browser");
await confirm("Delete");
await status("deleted");
await browser.close();
