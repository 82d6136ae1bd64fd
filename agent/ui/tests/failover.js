// failover.js JOB NODE: on the Health page, starts the job on its standby copy and removes its dead node.
import { agent, call, launch, openPage, person, rootToken, until } from "./browser.js";

const [job, node] = process.argv.slice(2);
const browser = await launch();
const { page } = await openPage(browser, { ignoreHTTPSErrors: true });
page.setDefaultTimeout(120_000);
const { button, press, see } = person(page);

await page.goto(`${agent}/ui/health`);
await page.locator("input[type=password]").fill(rootToken);
await press("Sign in");

await press("Fail over");
await see("The failover loses");
await button("Fail over", page.getByRole("dialog")).click();
const runsElsewhere = (alloc) => alloc.ClientStatus === "running" && alloc.NodeName !== node;
await until(
  "the job runs again",
  async () => (await call("GET", `/v1/job/${job}/allocations`)).some(runsElsewhere),
  120,
);
await button("Fail over").waitFor({ state: "detached" });

await press("Remove");
await see("Those writes exist only here");
await button("Remove", page.getByRole("dialog")).click();
await page.waitForURL("**/clients");
await browser.close();
