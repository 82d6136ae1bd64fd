// s1 is a host. In the pool web, c1 runs 0.3.0 and the only place of the job "orders", and c2 runs 0.3.1. c3 is in db.
import assert from "node:assert/strict";
import { call, launch, runJob, until } from "./browser.js";
import { runSteps, signedIn } from "./signed_in.js";

const browser = await launch();
const { page, open, press, submit, see, lacks, inspect } = await signedIn(browser);
const fact = (name) => page.locator("dt", { hasText: name }).locator("+ dd").textContent();

async function runOnC1(name) {
  await runJob(`job "${name}" {
    node_pool = "web"
    constraint {
      attribute = "\${node.unique.name}"
      value     = "c1"
    }
    group "g" {
      task "t" {
        driver = "docker"
        config {
          image = "busybox:1"
          args  = ["sleep", "9999"]
        }
      }
    }
  }`);
  await until("it is placed", async () => (await call("GET", `/v1/job/${name}/allocations`)).length);
}

async function plan(version, pools) {
  await open(`rollouts/new?image=${version}`);
  await page.getByLabel("Node pools").fill(pools);
  await press("Plan");
}

await runOnC1("orders");
await runSteps({
  async "a mistyped pool and a duration without a unit are refused"() {
    await plan("0.3.1", "web, bd");
    await see('no node has the pool "bd"');
    await page.getByLabel("Soak time").fill("5");
    assert.match(await page.getByLabel("Soak time").evaluate((input) => input.validationMessage), /with its unit/);
  },
  async "the plan names every node, and what would be down"() {
    await plan("0.3.1", "web");
    await see("down while their node reboots: orders.g[0] on c1");
    assert.deepEqual(
      [await fact("Up to date"), await fact("Not selected"), await fact("Hosts")],
      ["1: c2", "1: c3", "1: s1"],
    );
    await inspect("rollout-plan-down");
  },
  async "a downgrade is a field"() {
    await plan("0.3.0", "web");
    await see("no downgrade was allowed");
    await lacks(/ -downgrade/);
    await page.getByLabel("Allow a downgrade").check();
    await press("Plan");
    await page.getByRole("cell", { name: "c2", exact: true }).waitFor();
  },
  async "two edits of a machine's configuration lose nothing"() {
    const { ID } = (await call("GET", "/v1/nodes")).find((node) => node.Name === "c3");
    const [slower, faster] = [await signedIn(browser), await signedIn(browser)];
    for (const [one, server] of [
      [slower, "later.lan"],
      [faster, "earlier.lan"],
    ]) {
      await one.open(`clients/${ID}/machine`);
      await one.press("Configure");
      await one.page
        .getByLabel("Machine configuration")
        .fill(`version = 1\nidentity { hostname = "c3" }\ntime { servers = ["${server}"] }\n`);
    }
    await faster.press("Apply");
    await faster.submit("Apply");
    await faster.see("The configuration was applied");
    await slower.press("Apply");
    await slower.submit("Apply");
    await slower.see("configuration exists already. Nothing was written");
    assert.match((await call("GET", `/v1/node/${ID}/machine/config`)).Text, /earlier/);
  },
  async "only the confirmed plan starts"() {
    await plan("0.3.1", "web");
    await press("Start");
    await page.getByRole("dialog").getByText("orders.g[0] on c1").waitFor();
    await inspect("rollout-start");
    await runOnC1("billing");
    await submit("Start");
    await see("has changed since the plan");
    assert(!(await call("GET", "/v1/rollouts")).some((one) => one.Version === "0.3.1"));

    await submit("Cancel");
    await press("Plan");
    await see("billing.g[0] on c1");
    await press("Start");
    await submit("Start");
    await see("Rollout of 0.3.1");
  },
});
await browser.close();
