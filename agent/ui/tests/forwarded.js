// forwarded.js ALLOCATION: behind the forwarder of tools/run, live pages and a terminal work without signing in.
import assert from "node:assert/strict";
import { agent, launch, openPage, person } from "./browser.js";

const browser = await launch();
const { page, errors } = await openPage(browser);
const { follow, press, see } = person(page);

await page.goto(`${agent}/ui/allocations/${process.argv[2]}`);
await follow("Terminal");
await press("Connect");
await page.getByLabel("Terminal input").pressSequentially("echo $NOMAD_JOB_NAME-$((6*7))\n");
await see("web-42");
assert.deepEqual(errors, []);
await browser.close();
