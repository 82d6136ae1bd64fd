// container.js ALLOCATION IMAGE DIGEST: the allocation's page shows both.
import assert from "node:assert/strict";
import { agent, launch, openPage } from "./browser.js";

const [allocation, image, digest] = process.argv.slice(2);
const browser = await launch();
const { page, errors } = await openPage(browser);

await page.goto(`${agent}/ui/allocations/${allocation}`);
await page.getByText(image, { exact: true }).waitFor();
await page.getByTitle(digest, { exact: true }).waitFor();
assert.deepEqual(errors, []);
await browser.close();
