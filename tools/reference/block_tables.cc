#include "tools/reference/block_tables.h"

#include <format>

#include "agent/cli/declared_blocks/cluster_blocks.h"
#include "init/base/text.h"

namespace steppe::reference {
namespace {

using cli::declared::BlockKey;
using cli::declared::IfOmitted;

std::string value_words(const BlockKey& key) {
  using enum cli::declared::Takes;
  switch (key.takes) {
    case kText: return key.choices.empty() ? "text" : std::format("`{}`", join(key.choices, "`, `"));
    case kFlag: return "`true`, `false`";
    case kCount: return "number";
    case kDuration:
    case kDurationText: return "duration";
    case kSize: return "size";
    case kTexts: return "list";
    case kPairs: return "pairs";
    case kSecret: return "`variable(…)`";
    case kBlock:
    case kBlocks: break;
  }
  return "block";
}

std::string default_words(const BlockKey& key) {
  if (key.if_omitted == IfOmitted::kRefused) return "required";
  if (key.if_omitted == IfOmitted::kKept && !key.fallback.empty())
    return "stays as it is; at first `" + key.fallback + "`";
  if (key.if_omitted == IfOmitted::kKept || key.is_write_only) return "stays as it is";
  return key.fallback.empty() ? "" : std::format("`{}`", key.fallback);
}

std::string key_rows(const std::string& prefix, const std::vector<BlockKey>& keys) {
  std::string out;
  for (const BlockKey& key : keys) {
    if (key.name.empty())
      return "| a [cluster setting](cluster-settings.md) | `on`, `off`, or a size | stays as it is |\n";

    out += std::format("| `{}{}` | {}{}{} | {} |\n", prefix, key.name, value_words(key),
                       key.minimum.empty() ? "" : " from " + key.minimum, key.is_write_only ? ", write-only" : "",
                       default_words(key));
    out += key_rows(key.name + ".", key.keys);
  }
  return out;
}

}  // namespace

std::string cluster_block_tables() {
  std::string out;
  for (const cli::declared::BlockType& type : cli::declared::cluster_blocks()) {
    out += "\n## " + type.name;
    for (const BlockKey& label : type.labels) out += std::format(" \"{}\"", label.name);
    out += "\n\n| key | value | default |\n|---|---|---|\n" + key_rows("", type.keys);
  }
  return out;
}

}  // namespace steppe::reference
