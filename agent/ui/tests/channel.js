// channel.js URL KEY-FILE: follows that channel from the page Rollouts. SHOTS names a folder for a screenshot.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { accessibilityFindings, agent, call, launch, openPage, person } from "./browser.js";

const [url, keyFile] = process.argv.slice(2);
const browser = await launch();
const { page, errors } = await openPage(browser);
const { confirm, see } = person(page);
const settings = async () => (await call("GET", "/v1/channel")).Channel.Settings;

await page.goto(`${agent}/ui/rollouts`);
await confirm("Follow a channel", { Address: url, Key: readFileSync(keyFile, "utf8") });
await see("CVE-2026-0003");
assert.equal((await settings()).Policy, "rollout");
assert.equal((await settings()).Rollout.Window, "0 2 * * *");

if (process.env.SHOTS) await page.screenshot({ path: `${process.env.SHOTS}/channel.png` });
await confirm("Change", { Window: "" });
assert.equal((await settings()).Rollout.Window, "");
assert.deepEqual([...errors, ...(await accessibilityFindings(page))], []);
await browser.close();
