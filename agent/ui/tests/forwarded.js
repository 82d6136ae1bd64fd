// forwarded.js LINK ALLOCATION: the link of tools/run signs in, and live pages and a terminal work behind its forwarder.
import assert from "node:assert/strict";
import { agent, launch, openPage, person } from "./browser.js";

const browser = await launch();
const { page, errors } = await openPage(browser);
const { follow, press, see } = person(page);

await page.goto(process.argv[2]);
await see("guestbook");
await page.goto(`${agent}/ui/allocations/${process.argv[3]}`);
await follow("Terminal");
await press("Connect");
await page.getByLabel("Terminal input").pressSequentially("echo $NOMAD_JOB_NAME-$((6*7))\n");
await see("web-42");
assert.deepEqual(errors, []);
await browser.close();
