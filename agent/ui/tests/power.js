// power.js OFF SERVER: powers the machine OFF on, and is asked before it cycles SERVER, which the quorum needs.
import assert from "node:assert/strict";
import { accessibilityFindings, agent, launch, openPage, person, rootToken } from "./browser.js";

const [off, server] = process.argv.slice(2);
const browser = await launch();
const { page } = await openPage(browser, { ignoreHTTPSErrors: true });
const { button, follow, see } = person(page);
const rowOf = (name) => page.getByRole("row").filter({ has: page.getByRole("cell", { name, exact: true }) });

await page.goto(`${agent}/ui/clients`);
await page.locator("input[type=password]").fill(rootToken);
await page.keyboard.press("Enter");
await follow("Power");

await button("Power on", rowOf(off)).click();
await see(`${off} was asked to power on.`);
assert.deepEqual(await accessibilityFindings(page), []);

await button("Power cycle", rowOf(server)).click();
await button("Power cycle", page.getByRole("dialog")).click();
await see("The quorum needs this server");
await button("Cancel", page.getByRole("dialog", { name: "This does harm" })).click();
await see("You have not agreed");
await browser.close();
