// The tests' browser completes a request that waits for a connection while its host gets an address.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { createServer } from "node:http";
import { launch, openPage, sleep, until } from "./browser.js";

const CONNECTIONS = 6; // Chromium's limit for one server
const held = [];
let holding = true;
const server = createServer((request, response) => {
  if (holding && request.url.startsWith("/held")) held.push(response);
  else response.end("answered");
}).listen(0, "127.0.0.1");
await once(server, "listening");

const browser = await launch();
const { page, errors } = await openPage(browser);
await page.goto(`http://127.0.0.1:${server.address().port}/`);
const paths = Array.from({ length: CONNECTIONS + 1 }, (_, number) => `/held/${number}`);
const answers = page.evaluate((all) => Promise.all(all.map((path) => fetch(path).then(({ ok }) => ok, String))), paths);

await until("all connections are in use", () => held.length === CONNECTIONS);
execFileSync("ip", ["address", "add", "10.95.1.1/32", "dev", "lo"]);
await sleep(1000);
holding = false;
for (const response of held) response.end("answered");

assert.deepEqual(await answers, Array(paths.length).fill(true));
assert.deepEqual(errors, []);
await browser.close();
server.close();
