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
  std::string_view foreign_words = {};  // One of these makes it another tool's.
};

// A policy of Vault has `path`, and one of Consul has some of Nomad's words beside its own.
constexpr KnownDirectory kKnownDirectories[] = {
    {"compose", ""},
    {"jobs", "job taskgroups"},
    {"namespaces", "name description quota capabilities"},
    {"policies", "",
     "path acl key key_prefix service service_prefix node_prefix agent_prefix session_prefix mesh "
     "keyring statement"},
    {"pools", "node_pool name"},
    {"profiles", "profile"},
    {"quotas", "name limit limits"},
    {"volumes", "type id name plugin_id capability"},
};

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
  const hcl::Body body = hcl::parse_body({"", text}, diagnostics, hcl::Dialect::kConfiguration);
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
  if (known.name == "jobs" && text.starts_with("job \"")) return true;
  if (known.name == "jobs" && path.ends_with(".json") && !text.contains("\"TaskGroups\"")) return false;

  const Outline outline = outline_of(text);
  const auto has_one_of = [&](std::string_view words) {
    const auto has = [&](std::string_view word) { return !word.empty() && outline.names.contains(std::string(word)); };
    return std::ranges::any_of(split(words, ' '), has);
  };
  if (outline.parses && has_one_of(known.foreign_words)) return false;

  // A job's file that was cut short must not count as deleted.
  const bool is_named_so = path.contains(".nomad") && (!outline.parses || outline.names.empty());
  return known.own_words.empty() || has_one_of(known.own_words) || is_named_so;
}

}  // namespace steppe::cli::declared
