// Two people edit the same objects, and no change is lost unannounced. Unsaved text outlasts another page.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { accessibilityFindings, call, launch } from "./browser.js";
import { signedIn } from "./signed_in.js";

const browser = await launch();
const [slower, faster] = [await signedIn(browser), await signedIn(browser)];
const both = (step) => Promise.all([slower, faster].map(step));

await call("PUT", "/v1/acl/policy/shared", { Name: "shared", Rules: 'node { policy = "read" }' });
await both((one) => one.open("administration/policies/shared"));
await slower.press("Edit");
await faster.confirm("Edit", { Rules: 'agent { policy = "read" }' });
await slower.dialog.getByLabel("Description").fill("the later edit");
await slower.submit("Edit");
await slower.see("has changed since it was read");
assert.equal(await slower.dialog.getByLabel("Description").inputValue(), "the later edit");
assert.match((await call("GET", "/v1/acl/policy/shared")).Rules, /^agent/);

await call("PUT", "/v1/acl/role", { Name: "crew", Policies: [{ Name: "shared" }] });
await both((one) => one.open("administration/roles"));
await slower.press("Edit");
await faster.confirm("Edit", { Description: "the earlier edit" });
await slower.submit("Edit");
await slower.see("has changed since it was read");
assert.equal((await call("GET", "/v1/acl/role/name/crew")).Description, "the earlier edit");
await assert.rejects(call("PUT", "/v1/acl/role?cas=1", await call("GET", "/v1/acl/role/name/crew")), /409/);
await assert.rejects(
  call("PUT", "/v1/acl/policy/shared?cas=0", { Name: "shared", Rules: 'node { policy = "read" }' }),
  /409.*exists already/,
);

/** Both edit `field` in the dialog of `button`, the slower one from an older state. */
async function race(path, row, button, field, [earlier, later] = ["earlier", "later"]) {
  await both(async (one) => {
    await one.open(path);
    await one.button(button, row ? one.row(row) : one.page).click();
    await one.dialog.getByLabel(field).fill(one === faster ? earlier : later);
  });
  await faster.submit(button);
  await faster.dialog.waitFor({ state: "detached" });
  await slower.submit(button);
  await slower.see(/has changed/);
  assert.equal(await slower.dialog.getByLabel(field).inputValue(), later);
}

await call("PUT", "/v1/namespace/common", { Name: "common", Meta: { team: "shop" } });
await race("namespaces", "common", "Edit", "Description");
await assert.rejects(call("PUT", "/v1/namespace/common?cas=0", { Name: "common" }), /409.*exists already/);
const { Description, Meta } = await call("GET", "/v1/namespace/common");
assert.deepEqual([Description, Meta], ["earlier", { team: "shop" }]);
await race("namespaces", "default", "Edit", "Description");

const intention = { SourceName: "shop", DestinationName: "db", Action: "deny" };
await call("PUT", "/v1/connect/intentions", intention);
await race("services/intentions", "shop", "Edit", "Description");
await assert.rejects(call("PUT", "/v1/connect/intentions?cas=0", intention), /409.*exists already/);
await assert.rejects(call("DELETE", "/v1/connect/intentions?source=shop&destination=db&cas=1"), /409/);
assert.deepEqual((await call("GET", "/v1/connect/intentions")).Intentions, [{ ...intention, Description: "earlier" }]);

await call("PUT", "/v1/keys", { key: "shared", value: btoa("first") });
await race("keys?key=shared", "", "Edit", "Value");
assert.equal(atob((await call("GET", "/v1/keys?key=shared"))[0].Value), "earlier");

const [{ ID: node }] = await call("GET", "/v1/nodes");
await call("POST", `/v1/client/metadata?node_id=${node}`, { Meta: { shelf: "first" } });
await race(`clients/${node}/attributes`, "shelf", "Edit", "Value");
assert.equal((await call("GET", `/v1/client/metadata?node_id=${node}`)).Meta.shelf, "earlier");

const Key = readFileSync("/src/tests/data/channel-1/channel.crt", "utf8");
await call("PUT", "/v1/channel", { Settings: { Key, Policy: "rollout" } });
await race("rollouts", "", "Change", "Window for rollouts", ["0 3 * * *", "0 4 * * *"]);
assert.equal((await call("GET", "/v1/channel")).Channel.Settings.Rollout.Window, "0 3 * * *");
await assert.rejects(call("DELETE", "/v1/channel?cas=1"), /409/);
await call("DELETE", "/v1/channel");

async function planProfile(one, server) {
  await one.open("edit-profile");
  const text = `profile "lab" {}\ntime { servers = ["${server}"] }\n`;
  await one.page.getByRole("textbox", { name: "Profile file" }).fill(text);
  await one.press("Plan");
  await one.see("time.servers");
}
await planProfile(slower, "slower.lan");
await planProfile(faster, "faster.lan");
await faster.confirm("Apply");
await slower.press("Apply");
await slower.submit("Apply");
await slower.see("has changed since the plan");
assert.match((await call("GET", "/v1/profile/lab/text")).Text, /faster\.lan/);
await slower.press("Cancel");
await slower.press("Plan");
await slower.see("This replaces version 1 of lab, which your text is not based on");

await slower.follow("Jobs");
await slower.press("Run a job");
await slower.page.getByRole("textbox", { name: "Job file" }).fill("# half done");
await slower.page.goBack();
await slower.page.goBack();
await slower.see("slower.lan");
await slower.follow("Jobs");
await slower.press("Run a job");
await slower.see("half done");
assert.deepEqual(await accessibilityFindings(slower.page), []);
await slower.page.screenshot({ path: "/src/build/screenshots/unsaved-text.png" });
await slower.press("Discard it");
await slower.see('job "example"');
await browser.close();
