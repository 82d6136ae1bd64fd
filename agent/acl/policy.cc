#include "agent/acl/policy.h"

#include <algorithm>
#include <format>
#include <optional>
#include <set>
#include <span>

#include "agent/endpoint/identity.h"
#include "agent/schema/codec.h"
#include "agent/schema/value.pb.h"
#include "init/base/text.h"
#include "init/hcl/diagnostic.h"
#include "init/hcl/parser.h"

namespace steppe::acl {
namespace {

using enum endpoint::Capability;
using endpoint::VariableAccess;
using endpoint::VolumeAccess;

static_assert(rights_of(kCount) <= kOtherRight);

// A policy in either syntax. A block's label is a block inside it, as in JSON.
struct Item {
  enum class Kind : uint8_t { kBlock, kText, kList, kOther };
  std::string key;
  Kind kind = Kind::kBlock;
  std::vector<std::string> texts = {};
  std::vector<Item> items = {};
};

Error faulty(std::string why) { return {Code::kInvalid, std::move(why)}; }

std::optional<std::string> literal_text(const hcl::Expr& expr) {
  const auto* literal = std::get_if<hcl::LiteralExpr>(&expr.node);
  if (literal == nullptr || literal->value.kind() != hcl::Kind::kString) return std::nullopt;
  return literal->value.string();
}

Item item_of(std::string key, const hcl::Expr& expr) {
  Item item{.key = std::move(key), .kind = Item::Kind::kOther};
  if (std::optional<std::string> text = literal_text(expr)) {
    item.kind = Item::Kind::kText;
    item.texts.push_back(*std::move(text));
  } else if (const auto* list = std::get_if<hcl::TupleExpr>(&expr.node)) {
    for (const hcl::ExprPtr& one : list->items) {
      std::optional<std::string> member = literal_text(*one);
      if (!member) return item;
      item.texts.push_back(*std::move(member));
    }
    item.kind = Item::Kind::kList;
  } else if (const auto* object = std::get_if<hcl::ObjectExpr>(&expr.node)) {
    item.kind = Item::Kind::kBlock;
    for (const auto& one : object->items)
      item.items.push_back(item_of(literal_text(*one.key).value_or(""), *one.value));
  }
  return item;
}

std::vector<Item> items_of(const hcl::Body& body) {
  std::vector<Item> out;
  out.reserve(body.attributes.size() + body.blocks.size());
  for (const hcl::Attribute& attribute : body.attributes) out.push_back(item_of(attribute.name, *attribute.expr));
  for (const hcl::Block& block : body.blocks) {
    Item& item = out.emplace_back(Item{.key = block.type});
    if (block.labels.size() > 1) item.kind = Item::Kind::kOther;
    else if (block.labels.empty()) item.items = items_of(block.body);
    else item.items.push_back({.key = block.labels[0].text, .items = items_of(block.body)});
  }
  return out;
}

// A list of objects is several blocks of one name.
void add_json(const std::string& key, const schema::Value& value, std::vector<Item>& out) {
  const auto& list = value.list().items();
  if (!list.empty() && std::ranges::all_of(list, &schema::Value::has_object)) {
    for (const schema::Value& one : list) add_json(key, one, out);
    return;
  }
  Item item{.key = key, .kind = Item::Kind::kOther};
  if (value.has_object()) {
    item.kind = Item::Kind::kBlock;
    for (const auto& [name, inner] : value.object().fields()) add_json(name, inner, item.items);
    std::ranges::stable_sort(item.items, {}, &Item::key);
  } else if (value.has_text()) {
    item.kind = Item::Kind::kText;
    item.texts.push_back(value.text());
  } else if (value.has_list() && std::ranges::all_of(list, &schema::Value::has_text)) {
    item.kind = Item::Kind::kList;
    for (const schema::Value& one : list) item.texts.push_back(one.text());
  }
  out.push_back(std::move(item));
}

Result<std::vector<Item>> read_items(std::string_view text) {
  if (trim(text).starts_with('{')) {
    schema::Value value;
    STEPPE_TRY_VOID(schema::read_json(text, &value));
    std::vector<Item> whole;
    add_json("", value, whole);
    return std::move(whole.front().items);
  }
  const hcl::Source source{"policy", std::string(text)};
  hcl::Diagnostics diagnostics;
  const hcl::Body body = hcl::parse_body(source, diagnostics, hcl::Dialect::kConfiguration);
  if (diagnostics.has_errors()) return diagnostics.to_error();
  return items_of(body);
}

struct Word {
  std::string_view text;
  Rights rights;
};

constexpr Rights kScalingReads = rights_of(kReadJob, kReadJobScaling, kListScalingPolicies, kReadScalingPolicy);
constexpr Rights kJobReads =
    kScalingReads | rights_of(kListJobs, kParseJob, kCsiListVolume, kCsiReadVolume, kHostVolumeRead);
constexpr Rights kJobWrites = rights_of(kScaleJob, kSubmitJob, kDispatchJob, kReadLogs, kReadFs, kAllocExec,
                                        kAllocLifecycle, kCsiMountVolume, kCsiWriteVolume, kHostVolumeCreate);
constexpr Rights kOperatorReads = rights_of(kOperatorRead, kKeyringRead);
constexpr Rights kOperatorWrites = rights_of(kOperatorWrite, kSnapshotSave, kKeyringRotate, kKeyringDelete);
constexpr Rights kMountAnyhow = rights_of(VolumeAccess::kReadOnly, VolumeAccess::kReadWrite);

// Beside the namespaced ones of endpoint::Capability.
constexpr Word kNamespaceWords[] = {
    {"sentinel-override", kOtherRight},
    {"submit-recommendation", kOtherRight},
    {"host-volume-create", rights_of(kHostVolumeCreate, kHostVolumeRead)},
    {"host-volume-register", rights_of(kHostVolumeRegister, kHostVolumeCreate, kHostVolumeRead)},
    {"host-volume-write", rights_of(kHostVolumeRegister, kHostVolumeCreate, kHostVolumeDelete, kHostVolumeRead)},
    {"unblock-deployment", kOtherRight},
    {"cancel-deployment", kOtherRight},
    {"pause-allocation", kOtherRight},
    {"delete-service-registration", kOtherRight}};
constexpr Word kPathWords[] = {{"list", rights_of(VariableAccess::kList)},
                               {"read", rights_of(VariableAccess::kRead, VariableAccess::kList)},
                               {"write", rights_of(VariableAccess::kWrite)},
                               {"destroy", rights_of(VariableAccess::kDestroy)}};
constexpr Word kPoolWords[] = {
    {"read", rights_of(kNodePoolRead)}, {"write", rights_of(kNodePoolWrite)}, {"delete", rights_of(kNodePoolDelete)}};
constexpr Word kVolumeWords[] = {{"mount-readonly", rights_of(VolumeAccess::kReadOnly)},
                                 {"mount-readwrite", kMountAnyhow}};
constexpr Word kOperatorWords[] = {{"snapshot-save", rights_of(kSnapshotSave)},
                                   {"keyring-read", rights_of(kKeyringRead)},
                                   {"keyring-rotate", rights_of(kKeyringRotate)},
                                   {"keyring-delete", rights_of(kKeyringDelete)},
                                   {"license-read", kOtherRight}};
constexpr Word kSentinelWords[] = {
    {"sentinel-read", kOtherRight}, {"sentinel-submit", kOtherRight}, {"sentinel-delete", kOtherRight}};

// A kind of block: what `policy = "read"` and "write" mean in it, and its capabilities beside "deny".
struct BlockForm {
  std::string_view key;
  Area area;
  Rights read, write;
  std::span<const Word> words = {};
};
constexpr BlockForm kBlockForms[] = {
    {"namespace", Area::kNamespace, kJobReads, kJobReads | kJobWrites, kNamespaceWords},
    {"node_pool", Area::kNodePool, rights_of(kNodePoolRead), rights_of(kNodePoolRead, kNodePoolWrite, kNodePoolDelete),
     kPoolWords},
    {"host_volume", Area::kHostVolume, rights_of(VolumeAccess::kReadOnly), kMountAnyhow, kVolumeWords},
    {"node", Area::kCluster, rights_of(kNodeRead), rights_of(kNodeRead, kNodeWrite)},
    {"agent", Area::kCluster, rights_of(kAgentRead), rights_of(kAgentRead, kAgentWrite)},
    {"operator", Area::kCluster, kOperatorReads, kOperatorReads | kOperatorWrites, kOperatorWords},
    {"quota", Area::kCluster, rights_of(kQuotaRead), rights_of(kQuotaRead, kQuotaWrite)},
    {"plugin", Area::kCluster, rights_of(kPluginList, kPluginRead), rights_of(kPluginList, kPluginRead)},
    {"sentinel", Area::kCluster, kOtherRight, kOtherRight, kSentinelWords}};
constexpr BlockForm kPathForm{"path", Area::kVariable, 0, 0, kPathWords};

std::string spoken(const BlockForm& form) {
  std::string words(form.key);
  std::ranges::replace(words, '_', ' ');
  return words;
}

// "node_pool" is "NodePool".
std::string json_name(std::string_view key) {
  std::string name;
  for (const std::string_view word : split(key, '_'))
    name.append(1, static_cast<char>(word[0] - 'a' + 'A')).append(word.substr(1));
  return name;
}

// Returns " for 'shop'", or nothing for a block without a label.
std::string for_label(const BlockForm& form, const Item& block) {
  return form.area == Area::kCluster ? "" : std::format(" for '{}'", block.key);
}

Error invalid_policy(const BlockForm& form, const Item& block, const std::string& word) {
  const char* further = form.area == Area::kNamespace ? R"(, "scale")" : form.key == "plugin" ? R"(, "list")" : "";
  return faulty(std::format(R"(Invalid {} policy '{}'{}: policy is "read", "write"{} or "deny")", spoken(form), word,
                            for_label(form, block), further));
}

Error invalid_capability(const BlockForm& form, const Item& block, const std::string& space, const std::string& word) {
  std::vector<std::string> known;
  if (form.area == Area::kNamespace) {
    known = {"list-jobs", "read-job", "submit-job", "read-logs"};
  } else {
    for (const Word& one : form.words) known.emplace_back(one.text);
  }
  known.emplace_back("deny");

  const std::string place = form.area == Area::kVariable ? " in namespace " + space : for_label(form, block);
  return faulty(std::format("Invalid {} capability '{}'{}: capabilities {} {}",
                            form.area == Area::kVariable ? "variable" : spoken(form), word, place,
                            form.area == Area::kNamespace ? "include" : "are", join(known, ", ")));
}

Result<Rights> rights_of_policy(const BlockForm& form, const Item& block, const std::string& word) {
  if (word == "deny") return kDeny;
  if (word == "read") return form.read;
  if (word == "write") return form.write;
  if (word == "scale" && form.area == Area::kNamespace) return kScalingReads | rights_of(kScaleJob);
  if (word == "list" && form.key == "plugin") return rights_of(kPluginList);
  if (word.empty() && !form.words.empty()) return Rights{0};
  return invalid_policy(form, block, word);
}

Result<Rights> rights_of_capability(const BlockForm& form, const Item& block, const std::string& space,
                                    const std::string& word) {
  if (word == "deny") return kDeny;
  if (const auto known = std::ranges::find(form.words, word, &Word::text); known != form.words.end())
    return known->rights;
  for (unsigned i = 0; form.area == Area::kNamespace && i <= static_cast<unsigned>(kLastNamespaced); ++i) {
    if (endpoint::capability_name(static_cast<endpoint::Capability>(i)) == word) return rights_of(i);
  }
  return invalid_capability(form, block, space, word);
}

Result<> check_label(const BlockForm& form, const Item& block, const std::string& space) {
  const std::string& label = block.key;
  if (form.area == Area::kVariable) {
    if (label.empty()) return faulty("Invalid missing variable path in namespace " + space);
    if (!label.starts_with('/')) return {};
    return faulty(
        std::format("Invalid variable path \"{}\" in namespace {}: it must not start with '/'", label, space));
  }
  constexpr size_t kLongestLabel = 128;
  const bool plain = std::ranges::all_of(label, [](char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '-' || c == '_' ||
           c == '*';
  });
  if (plain && !label.empty() && label.size() <= kLongestLabel) return {};
  return faulty(
      std::format(R"(Invalid {} name '{}': it has up to 128 letters, digits, "-", "_" and "*")", spoken(form), label));
}

struct Parsed {
  std::vector<Rule> rules;
  std::vector<std::string> warnings;
};

std::vector<std::string_view> keys_of(const BlockForm& form) {
  std::vector<std::string_view> keys;
  if (form.area != Area::kVariable) keys.emplace_back("policy");
  if (!form.words.empty()) keys.emplace_back("capabilities");
  if (form.area == Area::kNamespace) keys.emplace_back("variables");
  return keys;
}

bool has_key(const BlockForm& form, std::string_view key) { return std::ranges::contains(keys_of(form), key); }

// Nomad passes over the keys that it does not know, except at the top. So a stored policy may have them.
void pass_over(const Item& item, std::string_view block, const std::vector<std::string_view>& known, Parsed& out) {
  std::string& sentence = out.warnings.emplace_back(std::format("the key '{}' in {} is unknown", item.key, block));
  const std::string_view meant = hcl::nearest_name(lower(item.key), known);
  if (!meant.empty()) sentence += std::format(". Did you mean '{}'?", meant);
}

Result<> add_labelled(const BlockForm& form, const Item& block, const std::string& space, Parsed& out);

Result<> add_variables(const Item& block, const std::string& space, Parsed& out) {
  const size_t before = out.rules.size();
  for (const Item& item : block.items) {
    if (lower(item.key) == kPathForm.key) STEPPE_TRY_VOID(add_labelled(kPathForm, item, space, out));
    else pass_over(item, "variables", {kPathForm.key}, out);
  }
  if (out.rules.size() > before) return {};
  return faulty(std::format("Invalid variable policy: no variable paths in namespace {}", space));
}

// The inside of one block. `rule` says what it is about.
Result<> add_rule(const BlockForm& form, const Item& block, Rule rule, Parsed& out) {
  for (const Item& item : block.items) {
    const std::string key = lower(item.key);
    if (!has_key(form, key)) {
      pass_over(item, form.key, keys_of(form), out);
    } else if (key == "policy" && item.kind == Item::Kind::kText) {
      STEPPE_TRY(const Rights rights, rights_of_policy(form, block, item.texts[0]));
      rule.rights |= rights;
    } else if (key == "capabilities" && item.kind == Item::Kind::kList) {
      for (const std::string& word : item.texts) {
        STEPPE_TRY(const Rights rights, rights_of_capability(form, block, rule.name, word));
        rule.rights |= rights;
      }
    } else if (key == "variables" && item.kind == Item::Kind::kBlock) {
      STEPPE_TRY_VOID(add_variables(item, rule.name, out));
    } else {
      return faulty(std::format("Invalid key or value '{}' in {}", item.key, form.key));
    }
  }
  if (form.words.empty() && rule.rights == 0) return invalid_policy(form, block, "");
  out.rules.push_back(std::move(rule));
  return {};
}

Result<> add_labelled(const BlockForm& form, const Item& block, const std::string& space, Parsed& out) {
  const auto is_block = [](const Item& item) { return item.kind == Item::Kind::kBlock; };
  if (block.items.empty() || !std::ranges::all_of(block.items, is_block))
    return faulty(std::format("Invalid {0} block: it needs one label, as in {0} \"name\" {{ ... }}", form.key));
  for (const Item& named : block.items) {
    STEPPE_TRY_VOID(check_label(form, named, space));
    const bool of_path = form.area == Area::kVariable;
    Rule rule{.area = form.area, .name = of_path ? space : named.key, .path = of_path ? named.key : ""};
    STEPPE_TRY_VOID(add_rule(form, named, std::move(rule), out));
  }
  return {};
}

// The capabilities that the block lists, then those that its `policy` or they imply.
std::vector<std::string> capabilities_in(const BlockForm& form, const Item& block, Rights rights) {
  std::vector<std::string> names;
  const auto add = [&](std::string_view name, Rights needs) {
    if ((rights & needs) == needs && !std::ranges::contains(names, name)) names.emplace_back(name);
  };
  for (const Item& item : block.items) {
    if (lower(item.key) != "capabilities") continue;
    for (const std::string& name : item.texts) add(name, 0);
  }
  if ((rights & kDeny) != 0) return {"deny"};
  for (unsigned i = 0; form.area == Area::kNamespace && i <= static_cast<unsigned>(kLastNamespaced); ++i)
    add(endpoint::capability_name(static_cast<endpoint::Capability>(i)), rights_of(i));
  for (const Word& word : form.words) {
    if (word.rights != kOtherRight) add(word.text, word.rights);
  }
  return names;
}

Result<> show_block(const BlockForm& form, const Item& block, schema::Value& out) {
  Parsed parsed;
  STEPPE_TRY_VOID(add_rule(form, block, {.area = form.area, .name = block.key, .path = {}}, parsed));
  auto& fields = *out.mutable_object()->mutable_fields();
  if (form.area != Area::kCluster) fields[form.area == Area::kVariable ? "PathSpec" : "Name"].set_text(block.key);
  if (form.area != Area::kVariable) fields["Policy"].set_text("");
  if (form.area == Area::kNamespace) fields["Variables"].set_null(true);
  if (!form.words.empty()) {
    auto& list = *fields["Capabilities"].mutable_list();
    for (const std::string& name : capabilities_in(form, block, parsed.rules.back().rights))
      list.add_items()->set_text(name);
  }
  for (const Item& item : block.items) {
    if (!has_key(form, lower(item.key))) continue;
    if (lower(item.key) == "policy") fields["Policy"].set_text(item.texts[0]);
    if (lower(item.key) != "variables") continue;
    auto& paths = *(*fields["Variables"].mutable_object()->mutable_fields())["Paths"].mutable_list();
    for (const Item& path : item.items) {
      if (lower(path.key) != kPathForm.key) continue;
      for (const Item& named : path.items) STEPPE_TRY_VOID(show_block(kPathForm, named, *paths.add_items()));
    }
  }
  return {};
}

}  // namespace

Result<std::string> policy_json(std::string_view text) {
  STEPPE_TRY_VOID(parse_policy(text));
  STEPPE_TRY(const std::vector<Item> items, read_items(text));
  schema::Value out;
  for (const BlockForm& form : kBlockForms) {
    const bool many = form.area != Area::kCluster;
    schema::Value& shown = (*out.mutable_object()->mutable_fields())[json_name(form.key) + (many ? "s" : "")];
    for (const Item& item : items) {
      if (lower(item.key) != form.key) continue;
      for (const Item& block : many ? std::span(item.items) : std::span(&item, 1))
        STEPPE_TRY_VOID(show_block(form, block, many ? *shown.mutable_list()->add_items() : shown));
    }
  }
  return schema::write_json(out);
}

Result<std::vector<Rule>> parse_policy(std::string_view text, std::vector<std::string>* warnings) {
  Parsed parsed;
  if (text.empty()) return parsed.rules;
  if (text.size() > kLongestPolicy) return faulty(std::format("Invalid policy: longer than {} bytes", kLongestPolicy));
  const Result<std::vector<Item>> items = read_items(text);
  if (!items.ok()) return faulty("Failed to parse ACL Policy: " + items.error().message());
  std::set<std::string_view> seen;
  for (const Item& item : *items) {
    const auto* form = std::ranges::find(kBlockForms, lower(item.key), &BlockForm::key);
    const bool known = form != std::end(kBlockForms) && item.kind == Item::Kind::kBlock;
    if (!known || (form->area == Area::kCluster && !seen.insert(form->key).second))
      return faulty("Invalid or duplicate policy keys: " + item.key);
    if (form->area != Area::kCluster) STEPPE_TRY_VOID(add_labelled(*form, item, {}, parsed));
    else
      STEPPE_TRY_VOID(add_rule(*form, item, {.area = form->area, .name = std::string(form->key), .path = {}}, parsed));
  }
  if (parsed.rules.empty()) return faulty("Invalid policy: it has no rules");
  if (warnings != nullptr) *warnings = std::move(parsed.warnings);
  return std::move(parsed.rules);
}

Result<> check_new_policy(std::string_view text, std::string_view stored) {
  std::vector<std::string> unknown, excused;
  STEPPE_TRY_VOID(parse_policy(text, &unknown));
  if (!unknown.empty()) (void)parse_policy(stored, &excused);

  const std::set<std::string> known(excused.begin(), excused.end());
  for (const std::string& sentence : unknown) {
    if (!known.contains(sentence)) return faulty(sentence);
  }
  return {};
}

}  // namespace steppe::acl
