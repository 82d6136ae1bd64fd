// A plan has the parser's word for each field of a job, and a token's lifetime may have days. It needs no agent.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import ts from "typescript";

const read = (path) => readFileSync(new URL(path, import.meta.url), "utf8");
function load(path) {
  const script = ts.transpile(read(path), { module: "esnext", target: "esnext" });
  return import(`data:text/javascript,${encodeURIComponent(script)}`);
}
const { isDuration, linesOf, wordOf } = await load("../src/model/job_words.ts");
const { lifetimeOf } = await load("../src/model/duration.ts");

const pairs = (path, pattern) => new Map([...read(path).matchAll(pattern)].map(([, key, value]) => [key, value]));
const apiNames = pairs("../../schema/job.proto", /(\w+) = \d+ \[json_name = "(\w+)"/g);
const diffNames = pairs("../../model/diff.cc", /\{"(\w+)", "([\w ]+)"\},/g);
const tables = pairs("../../jobspec/block_table.cc", /FieldRow k(\w+)Rows\[\] = \{(.*?)\n\};/gs);

let checked = 0;
for (const [table, rows] of tables) {
  for (const [, key, kind, field] of rows.matchAll(/\{"(\w+)", k(\w+), "(\w+)"/g)) {
    if (["task_groups", "tasks", "reserved_ports"].includes(field)) continue;
    const name = (kind.startsWith("Block") && diffNames.get(apiNames.get(field))) || apiNames.get(field);
    assert.equal(wordOf(name, table.toLowerCase()), key, `${name} of ${table}`);
    assert.equal(isDuration(key, table.toLowerCase()), kind === "Duration", `${key} of ${table}`);
    checked++;
  }
}
assert(checked > 350, `only ${checked} fields were found`);

const field = (Name, Old, New) => ({ Type: Old === New ? "None" : Old ? "Edited" : "Added", Name, Old, New });
const edited = (Name, ...Fields) => ({ Type: "Edited", Name, Fields });
const diff = {
  Fields: [field("KillTimeout", "250000000", "5430000000000"), field("Env[MemoryMB]", "", "1")],
  Objects: [
    edited("Config", field("pull_timeout", "1", "2"), field("labels[0][MyApp]", "", "a")),
    edited("Static Port", field("Label", "http", "http"), field("Value", "80", "81")),
    edited("Tags", field("Tags", "", "b"), field("Tags", "a", "a")),
  ],
};
assert.deepEqual(
  linesOf(diff).map((line) => line.text),
  [
    'kill_timeout = "250ms" → "1h30m30s"',
    'env.MemoryMB = "1"',
    "config",
    "pull_timeout = 1 → 2",
    'labels[0][MyApp] = "a"',
    'port "http"',
    "static = 80 → 81",
    'tags = ["a"] → ["b", "a"]',
  ],
);

const LIFETIMES = { "30d": "720h", " 1d 12h ": "24h12h", "0.1d": "2.4h", "90m": "90m", "": "", never: "" };
for (const [typed, sent] of Object.entries(LIFETIMES)) assert.equal(lifetimeOf(typed), sent);
for (const typed of ["30", "d", "-1d", "0d", "1e3d", "1,5d", "3 0d", "1M", "30dd"])
  assert.throws(() => lifetimeOf(typed), /no lifetime/);
