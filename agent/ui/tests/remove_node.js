// remove_node.js NODE_ID DATA: the page of a node that is down names DATA before it removes the node.
import assert from "node:assert/strict";
import { accessibilityFindings, agent, launch, openPage, person, rootToken } from "./browser.js";

const browser = await launch();
const { page } = await openPage(browser, { ignoreHTTPSErrors: true });
const { button, press, see } = person(page);

await page.goto(`${agent}/ui/clients/${process.argv[2]}`);
await page.locator("input[type=password]").fill(rootToken);
await press("Sign in");

await press("Remove");
await see(process.argv[3]);
assert.deepEqual(await accessibilityFindings(page), []);
await page.screenshot({ path: "/src/build/screenshots/remove-node.png" });
await button("Remove", page.getByRole("dialog")).click();
await see("The node was removed.");
await browser.close();
