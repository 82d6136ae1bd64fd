// drives.js NODE-ID: the node's page shows its worn drive mmcblk0.
import assert from "node:assert/strict";
import { accessibilityFindings, agent, launch, openPage, rootToken } from "./browser.js";

const browser = await launch();
const { page } = await openPage(browser, { ignoreHTTPSErrors: true });
page.setDefaultTimeout(60_000);
await page.addInitScript((token) => localStorage.setItem("steppe /ui/ token", token), rootToken);

await page.goto(`${agent}/ui/clients/${process.argv[2]}`);
await page.getByRole("row", { name: /mmcblk0.*0x5e1a.*worn.*90%/ }).waitFor();
assert.deepEqual(await accessibilityFindings(page), []);
await browser.close();
