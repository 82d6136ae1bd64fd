// content.js FILE BLOCK: uploads the file on the Content page, saves its artifact block, and removes the image web:1.
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { accessibilityFindings, agent, call, launch, openPage, person, rootToken, until } from "./browser.js";

const [file, block] = process.argv.slice(2);
const browser = await launch();
const { page } = await openPage(browser, { ignoreHTTPSErrors: true });
const { button, press, see } = person(page);

await page.goto(`${agent}/ui/content`);
await page.locator("input[type=password]").fill(rootToken);
await press("Sign in");
await see("steppe.internal/web:1");

await page.getByLabel("File", { exact: true }).setInputFiles(file);
await press("Upload");
await see(/source = "steppe:\/\/sha256:[0-9a-f]{64}\/app"/);
writeFileSync(block, await page.getByLabel("Artifact block").innerText());
assert.deepEqual(await accessibilityFindings(page), []);
if (process.env.STEPPE_SCREENSHOT) await page.screenshot({ path: process.env.STEPPE_SCREENSHOT });

await button("Remove", page.getByRole("row", { name: /web:1/ })).click();
await button("Remove", page.getByRole("dialog")).click();
await until("only the file is left", async () => (await call("GET", "/v1/content")).length === 1);
await browser.close();
