// failover.js JOB NODE: on the Health page, starts the job on its standby copy and removes its dead node.
import { agent, call, launch, openPage, person, rootToken, until } from "./browser.js";

const [job, node] = process.argv.slice(2);
const browser = await launch();
const { page } = await openPage(browser, { ignoreHTTPSErrors: true });
page.setDefaultTimeout(120_000);
const { button, confirm, press } = person(page);

await page.goto(`${agent}/ui/health`);
await page.locator("input[type=password]").fill(rootToken);
await press("Sign in");

await confirm("Fail over");
const runsElsewhere = (alloc) => alloc.ClientStatus === "running" && alloc.NodeName !== node;
await until(
  "the job runs again",
  async () => (await call("GET", `/v1/job/${job}/allocations`)).some(runsElsewhere),
  120,
);
await button("Fail over").waitFor({ state: "detached" });

await confirm("Remove");
await page.waitForURL("**/clients");
await browser.close();
