// The dialogs of access, namespaces, keys and profiles say what is so. The cluster has one server and no machine.
import assert from "node:assert/strict";
import { agent, call, launch, openPage, person, runJob, until } from "./browser.js";
import { runSteps, signedIn } from "./signed_in.js";

const browser = await launch();
const { page, dialog, open, press, button, submit, confirm, see, lacks, row, follow, inspect } =
  await signedIn(browser);
const RULES = 'node { policy = "read" }';

async function stoppedJob(name) {
  await runJob(`job "${name}" {
    namespace = "old"
    group "g" {
      count = 0
      task "t" {
        driver = "docker"
        config { image = "busybox:1" }
      }
    }
  }`);
  await call("DELETE", `/v1/job/${name}?namespace=old`);
  await until("it is dead", async () => (await call("GET", `/v1/job/${name}?namespace=old`)).Status === "dead");
}

async function planProfile(on, name, server) {
  await on.page
    .getByRole("textbox", { name: "Profile file" })
    .fill(`profile "${name}" {}\ntime { servers = ["${server}"] }\n`);
  await on.press("Plan");
  await on.see("time.servers");
}

await runSteps({
  async "the last management token is marked, and not revoked unawares"() {
    await open("administration");
    await button("Revoke", row("(yours)")).click();
    await see("You are signed in with this token");
    await submit("Revoke");
    await see("nobody could manage the cluster");
    await submit("Cancel");
    await see("You have not agreed");
    assert.equal((await call("GET", "/v1/acl/tokens")).length, 1);
  },
  async "a refused policy names the rule and the valid words"() {
    await open("administration/policies");
    await press("Create");
    await dialog.getByLabel("Name", { exact: true }).fill("two words");
    await dialog.getByLabel("Rules").fill('namespace "shop" { policy = "wirte" }');
    await submit("Create");
    await see("a name has up to 128 letters, digits and dashes");
    await see('policy is "read", "write", "scale" or "deny"');
    await lacks(/&acl|0 invalid|errors occurred/);
    await inspect("policy-refused");
  },
  async "a duration needs its unit, and the token dialog suggests what the servers allow"() {
    await open("administration");
    await press("Create");
    const life = dialog.getByLabel("Expires after");
    await life.fill("5");
    assert.match(await life.evaluate((input) => input.validationMessage), /with its unit/);

    await dialog.getByLabel("Name").fill("longest");
    await dialog.getByLabel("Type").selectOption("management");
    const suggested = (await dialog.innerText()).match(/\b\d+[mhd]\b/g);
    assert.deepEqual(suggested, ["30m", "8h", "24h"]);
    await life.fill("1d");
    await submit("Create");
    await press("I have saved it");
  },
  async "a body that the API cannot decode is refused without its place"() {
    await open("clients/add");
    await press("Create a join token");
    await dialog.getByLabel(/^Machines/).fill("1e30");
    await submit("Create a join token");
    await see("The value of “max uses” is not valid: expected an integer");
    await lacks(/column/);
  },
  async "a deleted policy names its holders, and is marked in them"() {
    await call("PUT", "/v1/acl/policy/gone", { Name: "gone", Rules: RULES });
    await call("PUT", "/v1/acl/token", { Name: "holder", Type: "client", Policies: ["gone"] });
    await open("administration/policies/gone");
    await press("Delete");
    await see("These have it: holder.");
    await submit("Delete");
    await dialog.waitFor({ state: "detached" });
    await follow("Tokens");
    await see("gone (deleted)");
    await inspect("tokens");
  },
  async "a used sign-in link says so"() {
    const { OneTimeSecretID } = (await call("POST", "/v1/acl/token/onetime")).OneTimeToken;
    await call("POST", "/v1/acl/token/onetime/exchange", { OneTimeSecretID });
    const { page: other } = await openPage(browser, { ignoreHTTPSErrors: true });
    await other.goto(`${agent}/ui/?ott=${OneTimeSecretID}`);
    await person(other).see("this link was used already");
    await other.close();
  },
  async "a namespace's stopped jobs are erased only as confirmed"() {
    await call("PUT", "/v1/namespace/old", { Name: "old" });
    await stoppedJob("archive");
    await open("namespaces");
    await press("Delete");
    await see("erased for good, with all their versions: archive.");
    await stoppedJob("ledger");
    await submit("Delete");
    await see("The consequences have changed");
    await see("archive, ledger.");
    await inspect("namespace-delete");
    await call("GET", "/v1/job/ledger?namespace=old");
    await submit("Delete");
    await dialog.waitFor({ state: "detached" });
    await assert.rejects(call("GET", "/v1/namespace/old"), /404/);
  },
  async "a key keeps the bytes that were not edited"() {
    const stored = async () => Buffer.from((await call("GET", "/v1/keys?key=dos"))[0].Value, "base64").toString();
    const text = "\ufeffone\r\ntwo\nthree\r\n";
    await call("PUT", "/v1/keys", { key: "dos", value: Buffer.from(text).toString("base64") });
    await open("keys?key=dos");
    await confirm("Edit");
    assert.equal(await stored(), text);
    await open("keys?key=dos");
    await confirm("Edit", { Value: "one\nnew\ntwo\nthree\n" });
    assert.equal(await stored(), "\ufeffone\r\nnew\r\ntwo\nthree\r\n");
  },
  async "a second server is no default, and is warned of"() {
    await open("clients/add");
    await press("Create a join token");
    assert.equal(await dialog.getByLabel("Role").inputValue(), "client");
    await dialog.getByLabel("Role").selectOption("server");
    await see("Two servers are worse than one");
    await inspect("join-dialog");
  },
  async "a join token stays until it is saved or revoked, and marks its row"() {
    await open("clients/add");
    await confirm("Create a join token", { Description: "for the shed" });
    const secret = page.getByRole("region", { name: "Join token", exact: true });
    await row("for the shed").getByText("shown above").waitFor();
    await inspect("join-token");
    await follow("Jobs");
    await secret.waitFor();
    await page.goBack();
    await button("Revoke", row("for the shed")).click();
    await submit("Revoke");
    await secret.waitFor({ state: "detached" });
  },
  async "a cluster of hosts refuses an image before its upload"() {
    const sent = [];
    await open("rollouts");
    page.on("request", (request) => request.url().includes("/image/upload/") && sent.push(request.url()));
    await page.getByText("Upload an image").click();
    const buffer = Buffer.alloc(3 << 20);
    await page.getByLabel("Image file").setInputFiles({ name: "a.efi", mimeType: "text/plain", buffer });
    await press("Upload");
    await see("no machine of this cluster takes images");
    assert.equal(sent.length, 1);
  },
  async "a profile's text outlasts its token, and a new name renames it"() {
    await call("PUT", "/v1/profiles", { Text: 'profile "lab" {}\ntime { servers = ["one.lan"] }\n' });
    const newToken = () => call("PUT", "/v1/acl/token", { Name: "editor", Type: "management" });
    const first = await newToken();
    const editor = await signedIn(browser, first.SecretID);
    await editor.open("edit-profile/lab");
    await editor.see("one.lan");
    await editor.page.getByRole("textbox", { name: "Profile file" }).fill("# half done");
    await call("DELETE", `/v1/acl/token/${first.AccessorID}`);
    await editor.see("Your token has expired");
    await editor.signIn((await newToken()).SecretID);
    await editor.see("half done");

    await planProfile(editor, "bench", "one.lan");
    await editor.press("Apply");
    await editor.see("completes a rename");
    await editor.inspect("profile-rename");
    await editor.submit("Apply");
    const names = async () => (await call("GET", "/v1/profiles")).map((one) => one.Profile.Name).join();
    await until("only the new name is left", async () => (await names()) === "bench");
  },
});
await browser.close();
