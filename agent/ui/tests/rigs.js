// The rigs of tests/integration/devices/rigs.sh side by side, and one rig's day. Screenshots go to build/screenshots.
import assert from "node:assert/strict";
import { accessibilityFindings, agent, launch, openPage, person, rootToken } from "./browser.js";

const browser = await launch();
const { page, errors } = await openPage(browser, { ignoreHTTPSErrors: true });
const { see } = person(page);
page.setDefaultTimeout(60_000);
await page.addInitScript((token) => localStorage.setItem("steppe /ui/ token", token), rootToken);

await page.goto(`${agent}/ui/clients/gpus`);
await page.getByRole("row", { name: /c1 90 M .*61 °C 187 W fan 45 %/ }).waitFor();
await page.getByRole("row", { name: /c2 90 M .*95 °C.*0000:02:00.0 is out of use/ }).waitFor();
await see("180 M");
assert.deepEqual(await accessibilityFindings(page), []);
await page.screenshot({ path: "/src/build/screenshots/rigs.png" });

await page.getByRole("link", { name: "c2", exact: true }).click();
for (const name of ["hashes_per_second", "Highest temperature", "Power", "Memory"])
  await page.getByRole("img", { name: new RegExp(`^${name} over time`) }).waitFor();
assert.deepEqual(await accessibilityFindings(page), []);
await page.screenshot({ path: "/src/build/screenshots/rig-day.png", fullPage: true });
assert.deepEqual(errors, []);
await browser.close();
