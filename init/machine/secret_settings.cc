#include "init/machine/secret_settings.h"

#include <algorithm>
#include <format>
#include <map>
#include <vector>

#include "init/hcl/parser.h"
#include "init/machine/document_edits.h"

namespace steppe::machine {
namespace {

constexpr std::string_view kSecretEndings[] = {".passphrase", ".password",   ".token",
                                               "_token",      "join.key",    "server.encrypt",
                                               "consul.auth", ".secret_key", ".client_secret"};
constexpr std::string_view kAddressEndings[] = {".address",    "proxy.http",  "proxy.https", ".servers",
                                                ".retry_join", ".start_join", ".mirrors"};

struct WrittenSetting {
  std::string path;  // holds the types and labels of its blocks: "network.wifi.home.passphrase"
  std::string value;  // is as it is written
  size_t start = 0, value_start = 0;
  int repeat = 0;  // counts those with the same path before it

  size_t end() const { return value_start + value.size(); }

  bool is_secret() const {
    const auto ends_path = [this](std::string_view ending) { return path.ends_with(ending); };
    if (std::ranges::any_of(kSecretEndings, ends_path)) return true;
    if (path.ends_with(".options") && (value.contains("pass=") || value.contains("password="))) return true;

    const bool has_credentials = value.contains('@') || value.contains("secret") || value.contains("token=");
    return has_credentials && std::ranges::any_of(kAddressEndings, ends_path);
  }

  // A heredoc's text includes the end of its line.
  void replace_in(std::string& document, const std::string& other) const {
    document.replace(value_start, value.size(), value.ends_with('\n') ? other + "\n" : other);
  }
};

using WrittenSettings = std::vector<WrittenSetting>;

// The agent's blocks may also be written as objects, or as lists of them.
void add_setting(const hcl::Source& source, const std::string& path, size_t start, const hcl::Expr& value,
                 WrittenSettings& out) {
  const auto* list = std::get_if<hcl::TupleExpr>(&value.node);
  if (list != nullptr && !list->items.empty() && std::holds_alternative<hcl::ObjectExpr>(list->items.front()->node)) {
    for (const auto& item : list->items) add_setting(source, path, item->range.start, *item, out);
    return;
  }

  const auto* object = std::get_if<hcl::ObjectExpr>(&value.node);
  if (object == nullptr) {
    out.push_back({path, std::string(source.slice(value.range)), start, value.range.start});
    return;
  }

  for (const hcl::ObjectExpr::Item& item : object->items) {
    std::string name(source.slice(item.key->range));
    std::erase(name, '"');
    add_setting(source, std::format("{}.{}", path, name), item.key->range.start, *item.value, out);
  }
}

void add_settings(const hcl::Source& source, const std::string& above, const hcl::Body& body, WrittenSettings& out) {
  for (const hcl::Attribute& attribute : body.attributes) {
    if (attribute.expr) add_setting(source, above + attribute.name, attribute.name_range.start, *attribute.expr, out);
  }

  for (const hcl::Block& block : body.blocks) {
    std::string path = above + block.type + ".";
    for (const hcl::Label& label : block.labels) path += label.text + ".";
    if (block.type != "file") add_settings(source, path, block.body, out);
  }
}

// Returns the last one first, so that an edit moves none that follows in the list.
WrittenSettings written_settings(const std::string& document) {
  const hcl::Source source{"config", document};
  hcl::Diagnostics ignored;  // Whoever uses the document reports them.
  WrittenSettings all;
  add_settings(source, "", hcl::parse_body(source, ignored), all);

  std::map<std::string, int> seen;
  for (WrittenSetting& setting : all) setting.repeat = seen[setting.path]++;
  std::ranges::sort(all, std::greater(), &WrittenSetting::start);
  return all;
}

}  // namespace

std::string hide_secret_settings(const std::string& document) {
  std::string out = document;
  for (const WrittenSetting& setting : written_settings(document)) {
    if (setting.is_secret()) setting.replace_in(out, hcl_text(kHiddenContent));
  }
  return out;
}

Result<std::string> restore_secret_settings(const std::string& document, const std::string& known) {
  std::map<std::pair<std::string, int>, std::string> values;
  for (const WrittenSetting& setting : written_settings(known)) values[{setting.path, setting.repeat}] = setting.value;

  std::string out = document;
  for (const WrittenSetting& setting : written_settings(document)) {
    if (setting.value != hcl_text(kHiddenContent)) continue;

    const auto found = values.find({setting.path, setting.repeat});
    if (found == values.end()) {
      return {Code::kInvalid,
              std::format("{}: \"{}\" keeps the value that this machine has, and it has none: write the value",
                          setting.path, kHiddenContent)};
    }
    setting.replace_in(out, found->second);
  }
  return out;
}

std::string without_first_token(const std::string& document) {
  std::string out = document;
  for (const WrittenSetting& setting : written_settings(document)) {
    if (setting.path != "agent.cluster.bootstrap_token" && setting.path != "agent.cluster.create") continue;

    const size_t start = out.find_last_not_of(" \t", setting.start - 1) + 1;
    size_t end = std::min(out.find_first_not_of(" \t\r,", setting.end()), out.size());
    if (out[start - 1] == '\n' && out[end] == '\n') ++end;
    out.erase(start, end - start);
  }
  return out;
}

}  // namespace steppe::machine
