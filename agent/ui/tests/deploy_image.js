// deploy_image.js IMAGE VOLUME-PATH SECRET: the menu of a new cluster, and the form that deploys the job "site".
import assert from "node:assert/strict";
import { agent, call, launch, openPage, person } from "./browser.js";
import { photograph } from "./screenshots.js";

const [image, volumePath, secret] = process.argv.slice(2);
const browser = await launch();
const { page, errors } = await openPage(browser);
const { press, follow, see } = person(page);
const menu = page.getByRole("navigation", { name: "Main" });

async function fill(fields) {
  for (const [label, value] of Object.entries(fields)) await page.getByLabel(new RegExp(`^${label}`)).fill(value);
}
async function refuses(fields, problem) {
  await fill(fields);
  await press("Deploy");
  await page.getByRole("alert").getByText(problem).waitFor();
}

await page.goto(`${agent}/ui/jobs`);
await see("No jobs yet");
const links = await menu.getByRole("link").allTextContents();
assert.equal(
  links.join(" "),
  "Overview Health Logs Changes Jobs Services HTTPS Volumes Variables Nodes Servers Backups",
);
await press("More");
await menu.getByRole("group", { name: "Machines" }).getByText("Rollouts").waitFor();

await call("PUT", "/v1/keys", { key: "motto", value: btoa("on") });
await page.reload();
await menu.getByText("Keys").waitFor();

const FORM = {
  Name: "site",
  Image: image,
  "Container port": "80",
  "Node port": "8080",
  "HTTPS name": " https://Site.example.org/",
  "Volume path": volumePath,
  "Secret name": "PASSWORD",
  "Secret value": secret,
};
await call("PUT", "/v1/var/nomad/jobs/site", { Items: { OLD: "kept" } });
await press("Deploy an image");
await refuses({ ...FORM, Name: 'a" {' }, "Name: use");
await refuses({ ...FORM, "Node port": "70000" }, "Node port: write");
for (const name of ["site", "10.0.0.1", "a.org:8443", "a.org,b.org", 'a.org"]', "*.a.org", "a..org"]) {
  await refuses({ ...FORM, "HTTPS name": name }, "HTTPS name: write");
  await refuses({ ...FORM, "Container port": "", "Node port": "" }, "it needs the container port");
}
await refuses({ ...FORM, "Volume path": "/${node.unique.id}" }, "cannot contain");
await refuses({ ...FORM, "Secret name": "OLD" }, "another value for OLD");
assert.deepEqual(await call("GET", "/v1/volumes?type=host"), []);

await page.reload();
await fill(FORM);
assert.deepEqual(await photograph(page, "deploy-image"), []);
const shown = await page.getByRole("region", { name: "Job file" }).textContent();
await press("Deploy");
await page.waitForURL("**/jobs/site@default");
assert.equal((await call("GET", "/v1/job/site/submission?version=0")).Source, shown);
assert(!shown.includes(secret.split(" ")[0]));
assert.deepEqual((await call("GET", "/v1/var/nomad/jobs/site")).Items, { OLD: "kept", PASSWORD: secret });
assert.deepEqual((await call("GET", "/v1/job/site")).TaskGroups[0].Services[0].Tags, ["steppe.https=site.example.org"]);

await follow("Jobs");
await press("Deploy an image");
await refuses(FORM, "The job site exists");
assert.deepEqual(errors, []);
await browser.close();
