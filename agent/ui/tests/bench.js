// The measurements of bench/report/ui. Each prints: name|ours|peer|ratio|goal|met
import { readdirSync, readFileSync } from "node:fs";
import { gzipSync } from "node:zlib";
import { agent, call, launch, openPage, programs, rootToken, sleep, until } from "./browser.js";

const report = (...fields) => console.log(fields.join("|"));
const median = (values) => values.toSorted((a, b) => a - b)[values.length >> 1];
const total = (values) => values.reduce((sum, value) => sum + value, 0);

function register(ID, Count, { Priority = 50, address, Driver = "raw_exec", Config = { command: "/bin/true" } } = {}) {
  const Tasks = [
    { Name: "t", Driver, Config, Resources: { CPU: 20, MemoryMB: 16 }, LogConfig: { MaxFiles: 1, MaxFileSizeMB: 1 } },
  ];
  const TaskGroups = [{ Name: "g", Count, Tasks, EphemeralDisk: { SizeMB: 10 }, Update: { MaxParallel: 0 } }];
  return call("PUT", "/v1/jobs", { Job: { ID, Name: ID, Type: "service", Priority, TaskGroups } }, address);
}

/** With an empty cache, until a job's name is in the page. Bytes are those of all responses, as they were sent. */
async function firstList(browser, address) {
  const { page } = await openPage(browser);
  await page.addInitScript(() => {
    window.listed = new Promise((resolve) => {
      const look = () =>
        document.querySelector("table")?.textContent.includes("listed-7") && resolve(performance.now());
      new MutationObserver(look).observe(document, { childList: true, subtree: true });
    });
  });
  await page.goto(`${address}/ui/jobs`, { waitUntil: "commit" });
  const ms = await page.evaluate(() => window.listed);
  const bytes = total(await page.evaluate(() => performance.getEntries().map((entry) => entry.transferSize ?? 0)));
  await page.context().close();
  return { ms, bytes };
}

async function load(peer) {
  const addresses = peer ? [agent, peer] : [agent];
  for (const address of addresses) {
    for (let i = 0; i < 8; i++) await register(`listed-${i}`, 1, { address });
  }
  const browser = await launch();
  const runs = addresses.map(() => []);
  for (let round = 0; round < 5; round++) {
    for (const [i, address] of addresses.entries()) runs[i].push(await firstList(browser, address));
  }
  await browser.close();
  const [ours, theirs] = runs.map((all) => ({
    ms: median(all.map((run) => run.ms)),
    kb: median(all.map((run) => run.bytes)) / 1000,
  }));
  report(
    "bytes to the first job list",
    `${ours.kb.toFixed(0)} KB`,
    theirs ? `${theirs.kb.toFixed(0)} KB` : "",
    "",
    "<= 100 KB",
    ours.kb <= 100,
  );
  const ratio = theirs && theirs.ms / ours.ms;
  report(
    "time to the first job list",
    `${ours.ms.toFixed(0)} ms`,
    theirs ? `${theirs.ms.toFixed(0)} ms` : "",
    ratio?.toFixed(1),
    theirs ? ">= 5x" : "",
    !theirs || ratio >= 5,
  );
  const assets = `${programs}/../agent/ui/bundle/assets`;
  const kb = total(readdirSync(assets).map((name) => gzipSync(readFileSync(`${assets}/${name}`)).length)) / 1000;
  report("all files of the UI, gzip", `${kb.toFixed(0)} KB`, "", "", "<= 600 KB", kb <= 600);
}

/** Each second, 50 nodes change their eligibility and the 50 allocations of a job are updated in place. */
async function churn(nodes, state) {
  for (let second = 0; !state.over; second++) {
    const flip = (i) => {
      const n = 50 * second + i;
      return call("PUT", `/v1/node/${nodes[(n >> 1) % nodes.length].ID}/eligibility`, {
        Eligibility: n % 2 ? "eligible" : "ineligible",
      });
    };
    const flips = async () => {
      for (let i = 0; i < 50; i++) await flip(i);
    };
    await Promise.all([
      sleep(1000),
      flips(),
      register(`job-${second % 200}`, 50, { Priority: 51 + Math.floor(second / 200) }),
    ]);
    state.changes += 100;
  }
}

/** The CPU time of the main thread's longest task. Wall time would mostly measure what else the host does. */
function longestTask(trace) {
  const { traceEvents } = JSON.parse(trace);
  const main = new Set(
    traceEvents.filter((event) => event.args?.name === "CrRendererMain").map(({ pid, tid }) => `${pid} ${tid}`),
  );
  const tasks = traceEvents.filter((event) => event.name === "RunTask" && main.has(`${event.pid} ${event.tid}`));
  if (tasks.length === 0) throw new Error("the trace has no task of a main thread");
  return tasks.reduce((most, task) => Math.max(most, task.tdur ?? 0), 0) / 1000;
}

async function scale() {
  for (let i = 0; i < 200; i++) await register(`job-${i}`, 50);
  const placed = async () => total((await call("GET", "/v1/jobs/statuses")).map((job) => job.Allocs?.length ?? 0));
  await until("10,000 allocations", async () => (await placed()) >= 10_000, 300);
  const state = { over: false, changes: 0 };
  const began = Date.now();
  const churning = churn(await call("GET", "/v1/nodes"), state);
  const browser = await launch();
  const { page, errors } = await openPage(browser);
  const tools = await page.context().newCDPSession(page);
  // The least of several, because a list may be in the middle of being replaced.
  const heap = async () => {
    let least = Infinity;
    for (let i = 0; i < 6; i++) {
      await sleep(700);
      await tools.send("HeapProfiler.collectGarbage");
      least = Math.min(least, (await tools.send("Runtime.getHeapUsage")).usedSize / 1e6);
    }
    return least;
  };
  const traced = async (what) => {
    await browser.startTracing(page, { categories: ["disabled-by-default-devtools.timeline"] });
    await what();
    return longestTask(await browser.stopTracing());
  };
  const opening = await traced(() => page.goto(`${agent}/ui/`).then(() => sleep(10_000)));
  const before = await heap();
  const following = await traced(() => sleep(40_000));
  const after = await heap();
  state.over = true;
  const rate = (1000 * state.changes) / (Date.now() - began);
  if ((await page.locator(".tiles a").count()) !== 1000 || errors.length > 0)
    throw new Error(`the map is not whole: ${errors}`);
  await page.screenshot({ path: "/src/build/screenshots/overview-1000-nodes.png", fullPage: true });
  await Promise.all([churning, browser.close()]);
  report("1,000 nodes, 10,000 allocations: changes", `${rate.toFixed(0)} a second`, "", "", "", true);
  report("longest task while the overview opens", `${opening.toFixed(0)} ms`, "", "", "", true);
  report("longest task while it follows", `${following.toFixed(0)} ms`, "", "", "", true);
  report(
    "heap, and 40 s later",
    `${before.toFixed(1)}, ${after.toFixed(1)} MB`,
    "",
    "",
    "<= +20 %",
    after <= 1.2 * before,
  );
}

async function scrape(pid) {
  await register("many", 1000, { Driver: "mock_driver", Config: { run_for: "1h" } });
  const text = async () =>
    (await fetch(`${agent}/v1/metrics?format=prometheus`, { headers: { "Accept-Encoding": encoding } })).text();
  let encoding = "identity";
  await until(
    "1,000 tasks",
    async () => (await sleep(2000), /^nomad_client_allocations_running\S* 1000$/m.test(await text())),
    600,
  );
  await sleep(5000);
  const cpuMs = () =>
    10 * total(readFileSync(`/proc/${pid}/stat`, "utf8").split(") ")[1].split(" ").slice(11, 13).map(Number));
  const series = (await text()).split("\n").length;
  for (encoding of ["identity", "gzip"]) {
    const before = cpuMs();
    for (let i = 0; i < 50; i++) await text();
    const ms = (cpuMs() - before) / 50;
    report(`CPU of a scrape, ${series} lines, ${encoding}`, `${ms.toFixed(1)} ms`, "", "", "", true);
  }
}

/** For bench/report/million: the seconds until the overview shows that so many run, the cluster's health and its map. */
async function overview(running) {
  const browser = await launch();
  const { page } = await openPage(browser);
  await page.addInitScript((count) => {
    window.shown = new Promise((resolve) => {
      const has = (selector, text) => document.querySelector(selector)?.textContent.includes(text);
      const look = () =>
        has(".figures", `${count} running`) &&
        has(".columns .card", "Nothing needs attention") &&
        has(".tiles, .nodes", "") &&
        requestAnimationFrame(() => resolve(performance.now()));
      new MutationObserver(look).observe(document, { childList: true, subtree: true, characterData: true });
      setTimeout(resolve, 60_000, Infinity);
    });
  }, Number(running).toLocaleString("en"));

  await page.goto(`${agent}/ui/`, { waitUntil: "commit" });
  console.log((await page.evaluate(() => window.shown)) / 1000);
  await page.screenshot({ path: "/src/build/screenshots/overview-million.png" });
  await browser.close();
}

/** For bench/report/commands: the time until each page has its content, with the UI's files in the cache. */
async function pages(size) {
  const [{ ID, NodeID }] = await call("GET", "/v1/job/web/allocations");
  const named = { allocation: `allocations/${ID}`, node: `clients/${NodeID}`, overview: "" };
  const plain = "jobs jobs/web jobs/shop clients services https health logs storage backups content servers";
  const more = "variables administration namespaces profiles rollouts";
  const browser = await launch();
  const { page } = await openPage(browser, { ignoreHTTPSErrors: true });
  await page.addInitScript((token) => {
    localStorage.setItem("steppe /ui/ token", token);
    window.shown = new Promise((resolve) => {
      const look = () =>
        document.querySelector("main h1") && !document.querySelector("main .loading") && resolve(performance.now());
      new MutationObserver(look).observe(document, { childList: true, subtree: true });
    });
  }, rootToken);

  for (const name of [...Object.keys(named), ...`${plain} ${more}`.split(" ")]) {
    const times = [];
    for (let round = 0; round < 3; round++) {
      await page.goto(`${agent}/ui/${named[name] ?? name}`, { waitUntil: "commit" });
      times.push(await page.evaluate(() => window.shown));
    }
    if (/^Sign in/.test(await page.locator("main h1").innerText())) throw new Error("the token is not taken");
    report("goal", `page ${name}, ${size}`, `${Math.min(...times).toFixed(0)} ms`, "", "", true);
  }
  await browser.close();
}

await { load, scale, scrape, overview, pages }[process.argv[2]](process.argv[3]);
