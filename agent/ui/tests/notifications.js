// Adds a target of each type on its page. A receiver on loopback refuses what that service's documentation does not allow.
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import { text } from "node:stream/consumers";
import { call, launch, runJob, until } from "./browser.js";
import { owner, play } from "./owner.js";

const RFC_3339 = /^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d+)?(Z|[+-]\d\d:\d\d)$/;
const within = (value, most) => assert(typeof value === "string" && value.length > 0 && value.length <= most);

function jsonOf({ headers, body }, members) {
  assert.match(headers["content-type"], /^application\/json/);
  const value = JSON.parse(body);
  if (members)
    assert.deepEqual(
      Object.keys(value).filter((name) => !members.includes(name)),
      [],
    );
  return value;
}

/** Each has the path that its user enters, and returns the text that a person would read. */
const SERVICES = {
  // https://docs.ntfy.sh/publish/: the body is the message, and a longer one becomes an attachment.
  ntfy: {
    path: "/alerts",
    read({ url, headers, body }) {
      assert.equal(url.pathname, "/alerts");
      assert.match(headers.priority, /^(min|low|default|high|max|urgent|[1-5])$/);
      assert.match(headers.title, /^[ -~]+$/);
      assert(Buffer.byteLength(body) <= 4096);
      return body;
    },
  },
  // Incoming webhooks: &, < and > are control characters.
  slack: {
    path: "/services/T0/B0/x",
    read(request) {
      const { text } = jsonOf(request, ["text", "mrkdwn", "unfurl_links"]);
      within(text, 40_000);
      assert.doesNotMatch(text, /[<>]|&(?!amp;|lt;|gt;)/);
      return text;
    },
  },
  // Execute Webhook.
  discord: {
    path: "/api/webhooks/1/x",
    read(request) {
      const { content, allowed_mentions } = jsonOf(request, ["content", "allowed_mentions"]);
      assert.equal(request.url.searchParams.get("wait"), "true");
      assert.deepEqual(allowed_mentions, { parse: [] });
      within(content, 2000);
      return content;
    },
  },
  // The Bot API's sendMessage.
  telegram: {
    path: "/bot1:x",
    read(request) {
      const { chat_id, text } = jsonOf(request, ["chat_id", "text", "link_preview_options"]);
      assert.equal(request.url.pathname, "/bot1:x/sendMessage");
      assert.equal(chat_id, "42");
      within(text, 4096);
      return text;
    },
  },
  // The postableAlerts of API v2.
  alertmanager: {
    path: "/manager",
    read(request) {
      assert.equal(request.url.pathname, "/manager/api/v2/alerts");
      const summaries = jsonOf(request).map(({ labels, annotations, startsAt, endsAt, ...others }) => {
        assert.deepEqual(others, {});
        assert(labels.alertname);
        for (const [name, value] of Object.entries({ ...labels, ...annotations }))
          assert(/^[a-zA-Z_]\w*$/.test(name) && typeof value === "string");
        for (const time of [startsAt, endsAt]) assert.match(time, RFC_3339);
        assert(Date.parse(startsAt) <= Date.parse(endsAt));
        return annotations.summary;
      });
      return summaries.join("\n");
    },
  },
  // docs/reference/health.md
  webhook: {
    path: "/hook",
    read: (request) => jsonOf(request, ["Region", "Title", "Text", "Begun", "Ended"]).Text,
  },
  heartbeat: { path: "/ping", read: (request) => jsonOf(request).Title },
};

const received = Object.fromEntries(Object.keys(SERVICES).map((type) => [type, []]));
const refusals = [];
const receiver = createServer(async (request, response) => {
  const url = new URL(request.url, "http://receiver");
  const [type, service] = Object.entries(SERVICES).find(([, { path }]) => url.pathname.startsWith(path)) ?? [];
  if (!service) return response.writeHead(404).end();

  try {
    assert.equal(request.method, "POST");
    received[type].push(service.read({ url, headers: request.headers, body: await text(request) }));
  } catch (error) {
    refusals.push(`${type}: ${error.message}`);
    response.statusCode = 400;
  }
  response.end();
});
await once(receiver.listen(0, "127.0.0.1"), "listening");
const address = `http://127.0.0.1:${receiver.address().port}`;

const browser = await launch();
const { dialog, button, closed, fill, inspect, press, row, see, submit } = await owner(browser, "health/notifications");
const stored = async (name) => (await call("GET", "/v1/notifications")).find((one) => one.Name === name);
const hasGot = (type, words) =>
  until(
    `${type} has got "${words}"`,
    () => refusals.length > 0 || received[type].some((one) => one.includes(words)),
    120,
  );

async function begin(name, type, path) {
  await press("Add");
  await fill("Name", name);
  await dialog.getByLabel("Type").selectOption(type);
  await fill("URL", address + path);
}

await play({
  async "each type takes a test message in its service's format"() {
    for (const [type, { path }] of Object.entries(SERVICES)) {
      await begin(type, type, path);
      if (type === "telegram") await fill("Chat ID", "42");
      if (type === "heartbeat") await fill("Interval", "1d");
      await submit("Add");
      await closed();
      await button("Test", row(new RegExp(`^${type}`))).click();
      await hasGot(type, type === "heartbeat" ? "Steppe" : "test message");
    }
    assert.deepEqual(refusals, []);
  },
  async "and a real problem, whose name has markup"() {
    await runJob(`job "<b>&@everyone" {
      datacenters = ["nowhere"]
      group "g" {
        task "t" {
          driver = "raw_exec"
          config { command = "/bin/true" }
        }
      }
    }`);
    for (const type of Object.keys(SERVICES)) if (type !== "heartbeat") await hasGot(type, "cannot be placed");
    assert.deepEqual(refusals, []);
  },
  async "a bad or taken name is refused, and a namespace is chosen"() {
    await begin("a/b", "ntfy", "/nowhere");
    await submit("Add");
    await see("A name has 1 to 64 letters");
    await fill("Name", "ntfy");
    await submit("Add");
    await see("The target exists already");
    await fill("Name", "broken");
    await dialog.getByLabel("Lowest severity").selectOption("critical");
    await dialog.getByRole("checkbox", { name: "quiet" }).check();
    await inspect("notifications-add");
    await submit("Add");
    await closed();
    assert.deepEqual((await stored("broken")).Namespaces, ["quiet"]);
  },
  async "a failed test shows as the last delivery"() {
    await button("Test", row("broken")).click();
    await row("broken", "failing", "404").waitFor();
    await press("Dismiss");
    await inspect("notifications");
  },
  async "an edit keeps the URL, and two editors lose no change"() {
    const other = await owner(browser, "health/notifications");
    await button("Edit", row(/^slack/)).click();
    await other.button("Edit", other.row(/^slack/)).click();
    await other.dialog.getByLabel("Lowest severity").selectOption("critical");
    await other.submit("Edit");
    await other.closed();

    await dialog.getByLabel("Lowest severity").selectOption("info");
    await submit("Edit");
    await see("has changed since it was read");
    assert.equal((await stored("slack")).Severity, "critical");

    received.slack.length = 0;
    await other.button("Test", other.row(/^slack/)).click();
    await hasGot("slack", "test message");
  },
});
await browser.close();
receiver.close();
