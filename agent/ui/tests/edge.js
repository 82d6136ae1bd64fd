// edge.js PAGE TEXT...: expects these texts on a page of a cluster with an edge node.
import assert from "node:assert/strict";
import { accessibilityFindings, agent, launch, openPage, person, rootToken } from "./browser.js";

const [path, ...texts] = process.argv.slice(2);
const browser = await launch();
const { page } = await openPage(browser, { ignoreHTTPSErrors: true });
const { press, see } = person(page);

await page.goto(`${agent}/ui/${path}`);
await page.locator("input[type=password]").fill(rootToken);
await press("Sign in");
for (const text of texts) await see(text);
assert.deepEqual(await accessibilityFindings(page), []);
await browser.close();
