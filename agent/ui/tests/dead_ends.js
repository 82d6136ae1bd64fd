// Reads the sources: no text of the UI names a flag, and no advice escapes the check that it has a button or a page.
import assert from "node:assert/strict";
import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import ts from "typescript";

const agent = join(import.meta.dirname, "../..");
const read = (path) => readFileSync(join(agent, path), "utf8");
const files = (pattern) => globSync(pattern, { cwd: agent });

const FLAG = /(^|[\s("`])--?[a-z][a-z-]{2,}/;
/** These run in a host's shell, before a browser can reach the cluster. */
const OF_A_HOST = /^\s*(sudo steppe|steppe agent) /;

function flagsIn(name, source) {
  const found = [];
  const visit = (node) => {
    const isText = ts.isStringLiteralLike(node) || ts.isTemplateLiteralToken(node) || ts.isJsxText(node);
    // A lone word is a key, as in a table's order. CSS has variables.
    const text = isText && /\S\s+\S/.test(node.text) ? node.text.replaceAll("var(--", "") : "";
    if (FLAG.test(text) && !OF_A_HOST.test(text)) found.push(`${name}: ${text.trim()}`);
    ts.forEachChild(node, visit);
  };
  visit(ts.createSourceFile(name, source, ts.ScriptTarget.Latest));
  return found;
}

assert.equal(flagsIn("planted.tsx", "const a = <p>Then add -overwrite.</p>, b = `use ${a} with -force`;").length, 2);
assert.deepEqual(
  files("ui/src/**/*.{ts,tsx}").flatMap((path) => flagsIn(path, read(path))),
  [],
);

// advice_test.cc checks each step that it lists.
const checked = read("monitoring/conditions/advice_test.cc");
const steps = [...read("monitoring/conditions/steps.h").matchAll(/^Advice (\w+)\(/gm)].map(([, name]) => name);
assert(steps.length > 50);
assert.deepEqual(
  steps.filter((name) => !checked.includes(`steps::${name}(`)),
  [],
);

const advisers = [...files("monitoring/{conditions,node_loss}/*.cc"), "monitoring/overview/checklist.cc"].filter(
  (path) => !/(steps|advice|_test)\.cc$/.test(path),
);
const ownCommand = /CommandLine[( ]|`steppe |^[^"/]*"[^"]* --?[a-z]{3,}/m;
assert.deepEqual(
  advisers.filter((path) => ownCommand.test(read(path))),
  [],
  "advice takes its commands from steps.h",
);

// The UI shows the servers' refusals too. The command line adds its flag to those as a hint (cli/core/advice.cc).
const ONLY_COMMANDS_REACH = [
  "os/power/redfish.cc",
  "server/backups/restore_plan.cc", // A plan has other words.
  "server/enrollment/enrollment_endpoint.cc",
  "server/hosts/host_methods.cc",
  "server/membership/federation.cc",
  "volumes/restic/program.cc", // It is about building an OS image.
];
const advisesFlag = /"[^"\n]*\b(add|by|give|needs|use|with) `?-[a-z]{3,}/;
assert.deepEqual(
  files("{compose,content,fleets,folders,ingress,os,server,volumes}/**/*.cc")
    .filter((path) => !path.endsWith("_test.cc") && advisesFlag.test(read(path)))
    .toSorted(),
  ONLY_COMMANDS_REACH,
);

const routes = read("ui/src/routes.tsx");
const links = read("monitoring/conditions/steps.cc").matchAll(/\.page\(\s*"[^"]*",\s*(?:std::format\(\s*)?"(\w+)/g);
const sections = new Set([...links].map(([, section]) => section));
assert(sections.size > 5);
assert.deepEqual(
  [...sections].filter((one) => !routes.includes(`case "${one}"`) && !routes.includes(`["${one}",`)),
  [],
);
