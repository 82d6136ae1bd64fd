#include "tools/reference/tables.h"

#include <algorithm>
#include <format>
#include <map>
#include <vector>

#include "agent/config/fields.h"
#include "agent/config/ignored_keys.h"
#include "agent/endpoint/route.h"
#include "init/base/text.h"

namespace steppe::reference {
namespace {

std::string code(std::string_view text) { return text.empty() ? "" : std::format("`{}`", text); }

void append_word(std::string& list, std::string_view separator, std::string_view word) {
  if (!list.empty()) list += separator;
  list += word;
}

// Walks a default configuration and sorts its keys by top-level block.
class KeyLister final : public config::Fields {
 public:
  struct Block {
    std::string rows;
  };
  const std::map<std::string, Block>& blocks() const { return blocks_; }
  std::map<const config::IgnoredKeys*, std::string> ignored_by_row;  // null: no row has them

  void text(std::string_view key, std::string& value) override { add(key, "string", value); }
  void flag(std::string_view key, bool& value) override { add(key, "bool", value ? "true" : "false"); }
  void optional_flag(std::string_view key, std::optional<bool>& value) override {
    add(key, "bool", value ? std::format("{}", *value) : "");
  }
  void integer(std::string_view key, int64_t& value, int64_t least, int64_t most) override {
    add(key, integer_type(least, most), std::to_string(value));
  }
  void optional_integer(std::string_view key, std::optional<int64_t>& value, int64_t least, int64_t most) override {
    add(key, integer_type(least, most), value ? std::to_string(*value) : "");
  }
  void real(std::string_view key, double& value) override { add(key, "number", std::format("{}", value)); }
  void duration(std::string_view key, Duration& value) override { add(key, "duration", format_duration(value)); }
  void texts(std::string_view key, config::TextList& value, Lists) override {
    std::string items;
    for (const std::string& item : value) append_word(items, ", ", item);
    add(key, "list of strings", items);
  }
  void map(std::string_view key, config::TextMap&) override { add(key, "map of strings", ""); }
  void secret(std::string_view key, Secret&) override { add(key, "string, secret", ""); }
  void opaque(std::string_view key, drivers::ConfigMap&) override { add(key, "block", ""); }
  void ignored(std::string_view key) override {
    append_word(ignored_by_row[config::why_ignored(path_of(key))], ", ", code(path_of(key)));
  }
  bool reading() const override { return false; }

  void block(std::string_view key, const std::function<void(Fields&)>& inside) override {
    const size_t before = prefix_.size();
    prefix_ += std::format("{}.", key);
    inside(*this);
    prefix_.resize(before);
  }
  void named_blocks(std::string_view key, const std::vector<std::string>&,
                    const std::function<void(Fields&, const std::string&)>& inside) override {
    // Which keys of a plugin are used depends on the plugin: its driver's page lists them.
    if (path_of(key) == "plugin") return;
    block(path_of_label(key), [&](Fields& fields) { inside(fields, "NAME"); });
  }

 private:
  static std::string integer_type(int64_t least, int64_t most) {
    return most == config::kMost ? "integer" : std::format("integer, {} to {}", least, most);
  }
  static std::string path_of_label(std::string_view key) { return std::format("{}.NAME", key); }
  std::string path_of(std::string_view key) const { return prefix_ + std::string(key); }
  Block& current() { return blocks_[prefix_.substr(0, prefix_.find('.'))]; }
  void add(std::string_view key, std::string_view type, std::string_view initial) {
    if (!config::acted_on(path_of(key))) return ignored(key);
    current().rows += std::format("| `{}` | {} | {} |\n", path_of(key), type, code(initial));
  }

  std::string prefix_;
  std::map<std::string, Block> blocks_;
};

std::string verbs_of(const endpoint::HttpRoute& route) {
  std::string verbs;
  for (const std::string_view name : {"GET", "PUT", "POST", "DELETE"}) {
    if (route.verbs.has(*endpoint::parse_verb(name))) append_word(verbs, ", ", name);
  }
  return verbs;
}

std::string capabilities_of(const endpoint::Row& row) {
  std::string names;
  for (unsigned i = 0; i < static_cast<unsigned>(endpoint::Capability::kCount); ++i) {
    const auto capability = static_cast<endpoint::Capability>(i);
    if (row.any_of.has(capability)) append_word(names, ", ", code(endpoint::capability_name(capability)));
  }
  if (!names.empty()) return names;
  return row.certificate == endpoint::CertificateRole::kClient ? "the rights on each item" : "no token needed";
}

std::string_view place_of(const endpoint::Row& row) {
  switch (row.place) {
    case endpoint::Place::kHere:
    case endpoint::Place::kPeer: return "this agent";
    case endpoint::Place::kServer:
    case endpoint::Place::kFresh: return "a server";
    case endpoint::Place::kLeader: return "the leader";
    case endpoint::Place::kNode: return "the node";
  }
  return "";
}

}  // namespace

std::string configuration_tables() {
  config::AgentConfig defaults;
  KeyLister lister;
  config::describe(lister, defaults);
  std::string out;
  for (const auto& [name, block] : lister.blocks()) {
    out += std::format("\n## {}\n", name.empty() ? "Top level" : code(name));
    out += "\n| key | type | default |\n|---|---|---|\n" + block.rows;
  }
  out += "\n## Accepted without effect\n\n| keys | why | warning |\n|---|---|---|\n";
  for (const config::IgnoredKeys& row : config::ignored_keys()) {
    const std::string& keys = lister.ignored_by_row[&row];
    if (!keys.empty()) out += std::format("| {} | {} | {} |\n", keys, row.reason, row.warns ? "yes" : "no");
  }
  if (const std::string& keys = lister.ignored_by_row[nullptr]; !keys.empty())
    out += std::format("| {} | NO REASON | yes |\n", keys);
  return out;
}

std::string route_table() {
  std::vector<endpoint::HttpRoute> routes(endpoint::http_routes().begin(), endpoint::http_routes().end());
  std::ranges::stable_sort(routes, {}, &endpoint::HttpRoute::pattern);
  std::string out = "\n| path | methods | allowed by | answered by | parameters |\n|---|---|---|---|---|\n";
  for (const endpoint::HttpRoute& route : routes) {
    const endpoint::Row& row = endpoint::row(route.method);
    std::string parameters;
    for (const auto& [name, field] : endpoint::query_fields(route)) append_word(parameters, ", ", code(name));
    out += std::format("| `{}` | {} | {} | {} | {} |\n", route.pattern, verbs_of(route), capabilities_of(row),
                       place_of(row), parameters);
  }
  return out;
}

}  // namespace steppe::reference
