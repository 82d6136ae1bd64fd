#include "agent/client/migrations/early_defaults.h"

#include <algorithm>
#include <cctype>
#include <format>

#include "agent/config/variable_secrets.h"
#include "init/base/text.h"
#include "init/sys/kernel/beneath.h"

namespace steppe::client::migrations {
namespace {

constexpr std::string_view kEnvLine = "env ", kLogTimingLine = "log-timing";

// The allowlist has patterns, and passes a value with the password in its URL. The old list did neither.
bool fits_allowlist(const Node& node, const std::string& name) {
  const auto is_plain = [](unsigned char c) { return std::isalnum(c) != 0 || c == '_' || c == '-' || c == '.'; };
  if (!std::ranges::all_of(name, is_plain) || config::names_credential(name)) return false;

  const auto set = node.environment.find(name);
  return set == node.environment.end() || config::without_url_credentials(name, set->second) == set->second;
}

}  // namespace

Result<> convert_early_defaults(const Node& node) {
  STEPPE_TRY(const kernel::Beneath state, kernel::Beneath::at(node.state_dir));
  const Result<std::string> lines = state.read("early-defaults", Bytes::mib(1));
  if (!lines.ok()) return lines.error().code() == Code::kNotFound ? Result<>() : lines.error();

  std::string text;
  std::vector<std::string> names;
  for (const std::string_view written : split(*lines, '\n')) {
    const std::string_view line = trim(written);
    if (line == kLogTimingLine) text = "logs {\n  write_interval = \"0s\"\n}\n";
    if (!line.starts_with(kEnvLine)) continue;

    const std::string name(trim(line.substr(kEnvLine.size())));
    if (fits_allowlist(node, name)) names.push_back(name);
    else node.logger.warn("tasks no longer get a variable, unless you add it to env.allowlist", {{"name", name}});
  }

  if (!names.empty())
    text += std::format("client {{\n  options = {{\n    \"env.allowlist\" = \"{}\"\n  }}\n}}\n", join(names, ","));
  if (text.empty()) return {};

  text.insert(
      0, "# This node had these settings by default. Delete this file once your configuration has what you need.\n");
  return state.write(kMigratedSettingsFile, as_bytes(text), 0600, kernel::Beneath::Sync::kYes);
}

}  // namespace steppe::client::migrations
