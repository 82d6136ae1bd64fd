// nodes.js token FILE: creates a token for edge nodes, and writes it to the file.
// nodes.js drain: drains c2, which has the job "pinned" that fits only there, and "free".
// nodes.js away: c1, an edge node, and c2 are off.
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { call, launch } from "./browser.js";
import { signedIn } from "./signed_in.js";

const browser = await launch();
const { page, dialog, open, press, submit, confirm, see, lacks, row, follow, inspect } = await signedIn(browser);

async function openNode(name) {
  await open("clients");
  await follow(name);
}

async function token(file) {
  await open("clients/add");
  await press("Create a join token");
  await dialog.getByLabel("Role").selectOption("edge");
  await dialog.getByLabel("Node pool").fill("field");
  await dialog.getByLabel("Addresses of the servers").fill("10.96.0.1:4646");
  await dialog.getByLabel(/^Machines/).fill("3");
  await submit("Create a join token");
  writeFileSync(file, await page.getByRole("region", { name: "Join token", exact: true }).textContent());
  await page.getByRole("row", { name: /edge field 0 of 6/ }).waitFor();
}

async function drain() {
  await openNode("c2");
  await press("Drain");
  await see("pinned.g[0] would be placed on no other node. It stays down");
  await see("free.g[0] is its group's only instance");
  await lacks(/pinned.g\[0\] is its group's only/);
  await inspect("drain");
  await dialog.getByLabel(/^Deadline/).fill("1m 30s");
  const sent = page.waitForRequest((request) => request.url().endsWith("/drain") && request.method() === "PUT");
  await submit("Drain");
  assert.equal((await sent).postDataJSON().DrainSpec.Deadline, 90e9);

  await row("free").getByText("moved to s1").waitFor({ timeout: 120_000 });
  await page
    .getByLabel("Allocations to show")
    .locator("option:checked", { hasText: "all" })
    .waitFor({ state: "attached", timeout: 120_000 });
  await inspect("drained");
}

async function away() {
  await openNode("c2");
  await page.locator("header.page .status").getByText("down").waitFor();
  await press("Replace");
  await see("No data is copied from c2");
  await submit("Replace");
  await see("Now set up the new machine as c2");
  await press("Drain");
  await lacks(/Move volumes|volumes are moving/);

  await openNode("c1");
  await follow("Metadata and values");
  await confirm("Add", { Key: "interval", Value: "10" });
  await row("interval").getByText("waiting").waitFor();
  await call("PUT", "/v1/var/nomad/nodes/c10", { Items: { key: "of another node" } });
  await call("PUT", "/v1/var/nomad/nodes/c1/meter", { Items: { key: "its own" } });
  await page.getByRole("link", { name: "nomad/nodes/c1/meter" }).waitFor();
  await lacks(/c10/);
  await inspect("node-meta");
  await follow("Add values");
  assert.equal(await page.getByLabel("Path").inputValue(), "nomad/nodes/c1");
}

await { token, drain, away }[process.argv[2]](process.argv[3]);
await browser.close();
