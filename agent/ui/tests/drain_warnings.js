// drain_warnings.js NODE_ID WARNING: the node's Drain dialog shows WARNING, and offers to move the volumes.
// Its tab Risks says that jobs would wait.
import assert from "node:assert/strict";
import { accessibilityFindings, agent, launch, openPage, person, rootToken } from "./browser.js";

const browser = await launch();
const { page } = await openPage(browser, { ignoreHTTPSErrors: true });
const { press, see } = person(page);

await page.goto(`${agent}/ui/clients/${process.argv[2]}`);
await page.locator("input[type=password]").fill(rootToken);
await press("Sign in");

await page.getByRole("link", { name: "Risks" }).click();
await see("would stop until the data of this node is recovered");
assert.deepEqual(await accessibilityFindings(page), []);

await press("Drain");
await see(process.argv[3]);
assert.deepEqual(await accessibilityFindings(page), []);

// The request is answered here, so the node keeps its jobs.
await page.route("**/drain", (route) => route.fulfill({ json: {} }));
await page.getByLabel("Move volumes to other nodes first").check();
const sent = page.waitForRequest((request) => request.url().endsWith("/drain") && request.method() === "PUT");
await page.getByRole("dialog").getByRole("button", { name: "Drain", exact: true }).click();
const body = (await sent).postDataJSON();
assert.deepEqual([body.Meta, body.DrainSpec.Deadline], [{ move_data: "true" }, 0]);
await browser.close();
