#include "agent/cli/declared_base/own_files.h"

#include <algorithm>
#include <set>

#include "agent/schema/codec.h"
#include "agent/schema/value.pb.h"
#include "init/base/text.h"
#include "init/hcl/parser.h"

namespace steppe::cli::declared {
namespace {

struct KnownDirectory {
  std::string_view name;
  std::string_view own_words;  // One of these makes a file ours. None: each file is.
  bool has_other_hcl = false;  // Else a file in HCL is ours, so that a misspelt keyword is an error.
};

constexpr KnownDirectory kKnownDirectories[] = {
    {"compose", ""},
    {"jobs", "job", true},
    {"namespaces", "name description quota capabilities"},
    {"policies", ""},
    {"pools", "node_pool name"},
    {"profiles", "profile"},
    {"quotas", "name limit limits"},
    {"volumes", "type id name plugin_id capability", true},
};

// A policy of Vault has `path`, and one of Consul has some of Nomad's words beside its own.
constexpr std::string_view kForeignWords =
    "path acl key key_prefix service service_prefix node_prefix agent_prefix session_prefix mesh keyring statement "
    "terraform include";

struct Outline {
  std::set<std::string> names;  // at the top level
  bool parses = true;
};

Outline outline_of(const std::string& text) {
  std::set<std::string> names;
  schema::Value json;
  if (schema::read_json(text, &json).ok()) {
    for (const auto& [name, value] : json.object().fields()) names.insert(lower(name));
    return {names};
  }

  hcl::Diagnostics diagnostics;
  hcl::Body body = hcl::parse_body({"", text}, diagnostics, hcl::Dialect::kConfiguration);
  if (diagnostics.has_errors()) body = hcl::parse_body({"", text}, diagnostics = {});
  for (const hcl::Attribute& attribute : body.attributes) names.insert(attribute.name);
  for (const hcl::Block& block : body.blocks) names.insert(block.type);
  if (!diagnostics.has_errors()) return {names};

  // Any line may have been meant for the top level.
  for (std::string_view line : split(text, '\n')) {
    line.remove_prefix(std::min(line.size(), line.find_first_not_of(" \t{\"")));
    names.insert(lower(line.substr(0, line.find_first_of(" \t\r=\"{"))));
  }
  return {names, false};
}

// Also when its first keyword is misspelt.
bool has_body_of_job(const std::string& text) {
  const auto is_task = [](std::string_view line) { return trim(line).starts_with("task \""); };
  return text.starts_with("job \"") || text.contains("\"TaskGroups\"") ||
         std::ranges::any_of(split(text, '\n'), is_task);
}

// A template, or JSON with comments.
bool has_other_syntax(std::string_view path, const std::string& text) {
  const bool has_comment = path.ends_with(".json") && (text.contains("// ") || text.contains("/*"));
  return has_comment || text.contains("{{") || text.contains("[[");
}

}  // namespace

bool is_known_directory(std::string_view name) {
  return std::ranges::contains(kKnownDirectories, name, &KnownDirectory::name);
}

bool has_our_ending(std::string_view name) {
  return name.ends_with(".hcl") || name.ends_with(".json") || name.ends_with(".nomad") || name.ends_with(".job");
}

bool is_declaration(std::string_view path, const std::string& text) {
  if (path.ends_with(".vars.hcl") || path.ends_with(".nomad.json")) return true;
  const auto& known = *std::ranges::find(kKnownDirectories, path.substr(0, path.find('/')), &KnownDirectory::name);
  if (known.name == "jobs" && has_body_of_job(text)) return true;

  const Outline outline = outline_of(text);
  const auto has_one_of = [&](std::string_view words) {
    const auto has = [&](std::string_view word) { return !word.empty() && outline.names.contains(std::string(word)); };
    return std::ranges::any_of(split(words, ' '), has);
  };
  if (outline.parses && !outline.names.contains("job") && has_one_of(kForeignWords)) return false;
  if (known.own_words.empty()) return true;

  // A file that was cut short or damaged must not count as deleted.
  const bool is_json = path.ends_with(".json");
  if (trim(text).empty() || (!outline.parses && !has_other_syntax(path, text))) return true;
  if (path.contains(".nomad") && (!outline.parses || outline.names.empty())) return true;
  if (is_json && known.name == "jobs") return false;
  return has_one_of(known.own_words) || (!is_json && !known.has_other_hcl && outline.parses);
}

}  // namespace steppe::cli::declared
