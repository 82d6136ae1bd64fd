// embed.js BUNDLE OUTPUT.cc: writes the definition of assets() (assets.h) for the files of a bundle.
import { readdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { extname, join } from "node:path";
import { argv } from "node:process";
import { gzipSync } from "node:zlib";

const TYPES = { ".html": "text/html", ".js": "text/javascript", ".css": "text/css", ".svg": "image/svg+xml" };
const [bundle, output] = argv.slice(2);

function row(path) {
  const type = TYPES[extname(path)];
  if (!type) throw new Error(`${path}: add its media type to embed.js`);
  const plain = readFileSync(join(bundle, path));
  const packed = gzipSync(plain, { level: 9, memLevel: 9 });
  const literal = packed.toString("hex").replace(/../g, "\\x$&");
  return `  {"${path}", "${type}; charset=utf-8", ${plain.length}, {"${literal}", ${packed.length}}},\n`;
}

const paths = readdirSync(bundle, { recursive: true }).filter((path) => statSync(join(bundle, path)).isFile());
writeFileSync(
  output,
  `#include "agent/ui/assets.h"
static constexpr steppe::ui::Asset kAssets[] = {
${paths.sort().map(row).join("")}};
std::span<const steppe::ui::Asset> steppe::ui::assets() { return kAssets; }
`,
);
