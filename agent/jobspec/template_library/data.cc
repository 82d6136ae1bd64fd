#include <algorithm>
#include <cmath>
#include <memory>
#include <utility>

#include "agent/jobspec/functions.h"
#include "agent/jobspec/parse.h"
#include "agent/jobspec/template_library/typed.h"
#include "agent/jobspec/template_library/written.h"
#include "agent/lib/gotemplate/builtins.h"
#include "agent/lib/gotemplate/runes.h"
#include "init/base/text.h"
#include "init/hcl/eval.h"
#include "init/json/reader.h"

namespace steppe::gotemplate {
namespace {

// ---- Reading ----

// Numbers are floats, as Go reads them into an interface.
Result<Value> read_json(json::Reader& in, json::Kind kind) {
  switch (kind) {
    case json::Kind::kNull: return Value();
    case json::Kind::kTrue: return Value(true);
    case json::Kind::kFalse: return Value(false);
    case json::Kind::kNumber: return Value(in.number());
    case json::Kind::kString: return Value(in.text());
    case json::Kind::kArray: {
      List out;
      for (json::Kind next; (next = in.next()) != json::Kind::kArrayEnd;) {
        STEPPE_TRY(Value item, read_json(in, next));
        out.push_back(std::move(item));
      }
      return Value(std::move(out));
    }
    case json::Kind::kObject: {
      Map out;
      for (json::Kind next; (next = in.next()) != json::Kind::kObjectEnd;) {
        if (next != json::Kind::kKey) return in.error();
        std::string key(in.text());
        STEPPE_TRY(out.entries[std::move(key)], read_json(in, in.next()));
      }
      return Value(std::move(out));
    }
    default: return in.error();
  }
}

Value from_hcl(const hcl::Value& value) {
  switch (value.kind()) {
    case hcl::Kind::kNull: return {};
    case hcl::Kind::kBool: return value.boolean();
    case hcl::Kind::kNumber:
      return value.number().is_whole() ? Value(value.number().integer()) : Value(value.number().as_double());
    case hcl::Kind::kString: return value.string();
    default: break;
  }
  if (value.is_sequence()) {
    List out;
    for (const hcl::Value& item : value.sequence()) out.push_back(from_hcl(item));
    return out;
  }
  Map out;
  for (const auto& [key, item] : value.mapping()) out.entries[key] = from_hcl(item);
  return out;
}

// By the job language's own reader.
Result<Value> parse_yaml(const std::string& text) {
  if (text.empty()) return Value(Map());
  const jobspec::ParseOptions options;
  const hcl::FunctionTable functions = jobspec::make_functions(options);
  const std::vector<hcl::Value> arguments = {hcl::Value(text)};
  hcl::Budget budget;
  STEPPE_TRY(const hcl::Value value, functions.at("yamldecode").call(arguments, budget));
  return from_hcl(value);
}

// ---- Lists and maps ----

bool same(const Value& a, const Value& b) { return a.kind() == b.kind() && equal(a, b).value_or(false); }

Value contains(const Value& in, const Value& wanted) {
  if (in.list() != nullptr)
    return std::ranges::any_of(*in.list(), [&](const Value& item) { return same(item, wanted); });
  return in.text() != nullptr && wanted.text() != nullptr && in.text()->contains(*wanted.text());
}

bool any_in(const List& wanted, const Value& in, bool found) {
  return std::ranges::any_of(wanted, [&](const Value& one) { return contains(in, one).truth() == found; });
}

// With `override` all of `over` wins, also false, 0 and ""; without, it fills what is empty below.
Map merged(Map under, const Map& over, bool override) {
  for (const auto& [key, value] : over.entries) {
    Value& held = under.entries[key];
    if (held.map() != nullptr && value.map() != nullptr) held = Value(merged(*held.map(), *value.map(), override));
    else if (!held.truth() || override) held = value;
  }
  return under;
}

// A field of a struct or an entry of a map: what services and key pairs come as.
Value member(const Value& of, std::string_view name) {
  if (of.record() != nullptr) {
    const Value* found = of.record()->find(name);
    return found == nullptr ? Value() : *found;
  }
  if (of.map() == nullptr) return {};
  const auto found = of.map()->entries.find(name);
  return found == of.map()->entries.end() ? Value() : found->second;
}

// "a/b/c" = v, as a map in a map in a map.
struct Tree {
  std::map<std::string, Tree, std::less<>> below;
  std::optional<Value> value;

  Result<> put(std::string_view path, const Value& leaf) {
    Tree* at = this;
    for (size_t slash; (slash = path.find('/')) != path.npos; path.remove_prefix(slash + 1)) {
      at = &at->below[std::string(path.substr(0, slash))];
      if (at->value)
        return {Code::kInvalid,
                std::format("not a map: {} has a value already", quote_text(path.substr(0, slash), Quote::kPlain))};
    }
    if (!path.empty()) {
      Tree& end = at->below[std::string(path)];
      end.below.clear();
      end.value = leaf;
    }
    return {};
  }
  Value to_value() const {
    if (value) return *value;
    Map out;
    for (const auto& [name, tree] : below) out.entries[name] = tree.to_value();
    return out;
  }
};

Result<Value> explode_map(const Map& map) {
  Tree tree;
  for (const auto& [path, value] : map.entries) STEPPE_TRY_VOID(tree.put(path, value));
  return tree.to_value();
}

Result<Value> explode(const List& pairs) {
  Tree tree;
  for (const Value& pair : pairs) STEPPE_TRY_VOID(tree.put(show(member(pair, "Key")), member(pair, "Value")));
  return tree.to_value();
}

Value by_key(const List& pairs) {
  std::map<std::string, Map> groups;
  for (const Value& pair : pairs) {
    const std::string path = show(member(pair, "Key"));
    const size_t slash = path.find('/');
    if (slash == path.npos || slash + 1 == path.size()) continue;
    const std::string rest = path.substr(slash + 1);
    Record renamed{"KeyPair", {{"Key", Value(rest)}, {"Value", member(pair, "Value")}}};
    groups[path.substr(0, slash)].entries[rest] = Value(std::move(renamed));
  }
  Map out{.zero = Map()};
  for (auto& [name, group] : groups) out.entries[name] = Value(std::move(group));
  return out;
}

Value by_tag(const List& services) {
  std::map<std::string, List> groups;
  for (const Value& service : services) {
    const Value tags = member(service, "Tags");
    if (tags.list() == nullptr) continue;
    for (const Value& tag : *tags.list()) groups[show(tag)].push_back(service);
  }
  Map out{.zero = List()};
  for (auto& [tag, group] : groups) out.entries[tag] = Value(std::move(group));
  return out;
}

Value by_port(const List& services) {
  std::map<std::string, List> groups;
  for (const Value& service : services) groups[show(member(service, "Port"))].push_back(service);
  Map out{.zero = List()};
  for (auto& [port, group] : groups) out.entries[port] = Value(std::move(group));
  return out;
}

// `keys` is "a,b|int": the group's name joins the values of the services' metadata, numbers padded so that they sort.
Result<Value> by_meta(const std::string& keys, const List& services) {
  std::map<std::string, List> groups;
  for (const Value& service : services) {
    Texts parts;
    for (std::string_view key : split(keys, ',')) {
      const bool number = key.ends_with("|int");
      if (number) key.remove_suffix(4);
      const Value found = member(member(service, "ServiceMeta"), key);
      if (!number) {
        parts.push_back(found.truth() ? show(found) : std::format("_no_{}_", key));
        continue;
      }
      STEPPE_TRY(const int64_t value, parse_int(found.truth() ? show(found) : "0"));
      parts.push_back(std::format("{:05}", value));
    }
    groups[join(parts, "_")].push_back(service);
  }
  Map out{.zero = List()};
  for (auto& [name, group] : groups) out.entries[name] = Value(std::move(group));
  return Value(std::move(out));
}

// ---- scratch ----

// Notes of one template. Nothing else has hold of it.
class Scratch final : public Object {
 public:
  std::string text() const override { return "scratch"; }
  Result<Value> call(std::string_view name, Arguments arguments) override {
    const std::string* key = arguments.empty() ? nullptr : arguments[0].text();
    const auto is = [&](std::string_view wanted, size_t count) {
      return name == wanted && key != nullptr && arguments.size() == count;
    };
    if (is("Key", 1)) return Value(values_.contains(*key));
    if (is("Get", 1)) return values_.contains(*key) ? values_[*key] : Value();
    if (is("Set", 2)) return set(*key, arguments[1]);
    if (is("SetX", 2)) return values_.contains(*key) ? Value("") : set(*key, arguments[1]);
    if (is("MapSet", 3) || is("MapSetX", 3)) return set_in_map(*key, arguments[1], arguments[2], name == "MapSet");
    if (is("MapValues", 1)) {
      List out;
      const Value map = values_.contains(*key) ? values_[*key] : Value();
      if (map.map() != nullptr)
        std::ranges::transform(map.map()->entries, std::back_inserter(out),
                               [](const auto& entry) { return entry.second; });
      return Value(std::move(out));
    }
    return Error(Code::kInvalid, std::format("scratch has no {} with {} arguments", name, arguments.size()));
  }

 private:
  Value set(const std::string& key, const Value& value) {
    values_[key] = value;
    return "";
  }
  Result<Value> set_in_map(const std::string& key, const Value& name, const Value& value, bool replace) {
    Value& held = values_.try_emplace(key, Map()).first->second;
    if (held.map() == nullptr || name.text() == nullptr)
      return Error(Code::kInvalid, std::format("{} is not a map", quote_text(key, Quote::kPlain)));
    Map changed = *held.map();
    if (replace || !changed.entries.contains(*name.text())) changed.entries[*name.text()] = value;
    held = Value(std::move(changed));
    return Value("");
  }
  std::map<std::string, Value, std::less<>> values_;
};

}  // namespace

Result<Value> parse_json(const std::string& text) {
  if (text.empty()) return Value(Map());
  json::Reader in(text);
  STEPPE_TRY(Value out, read_json(in, in.next()));
  if (in.next() != json::Kind::kEnd) return in.error();
  return out;
}

void add_data_functions(Functions& out) {
  out["parseJSON"] = typed(+parse_json);
  out["parseYAML"] = typed(+parse_yaml);
  out["toJSON"] = typed(+[](const Value& value) { return to_json(value, "", Escape::kHtml); });
  out["toJSONPretty"] = typed(+[](const Value& value) { return to_json(value, "  ", Escape::kHtml); });
  out["toUnescapedJSON"] = typed(+[](const Value& value) { return to_json(value, "", Escape::kNone); });
  out["toUnescapedJSONPretty"] = typed(+[](const Value& value) { return to_json(value, "  ", Escape::kNone); });
  out["toYAML"] = typed(+[](const Value& value) { return to_yaml(value); });
  out["toTOML"] = typed(+[](const Value& value) { return to_toml(value); });
  out["in"] = typed(+[](const Value& in, const Value& wanted) { return contains(in, wanted); });
  out["contains"] = typed(+[](const Value& wanted, const Value& in) { return contains(in, wanted); });
  out["containsAll"] = typed(+[](const List& wanted, const Value& in) { return !any_in(wanted, in, false); });
  out["containsAny"] = typed(+[](const List& wanted, const Value& in) { return any_in(wanted, in, true); });
  out["containsNone"] = typed(+[](const List& wanted, const Value& in) { return !any_in(wanted, in, true); });
  out["containsNotAll"] = typed(+[](const List& wanted, const Value& in) { return any_in(wanted, in, false); });
  out["mergeMap"] = typed(+[](Map under, const Map& over) { return merged(std::move(under), over, false); });
  out["mergeMapWithOverride"] = typed(+[](Map under, const Map& over) { return merged(std::move(under), over, true); });
  out["explode"] = typed(+explode);
  out["explodeMap"] = typed(+explode_map);
  out["byKey"] = typed(+by_key);
  out["byTag"] = typed(+[](const List& services) { return by_tag(services); });
  out["byPort"] = typed(+[](const List& services) { return by_port(services); });
  out["byMeta"] = typed(+by_meta);
  out["scratch"] = [scratch = std::shared_ptr<Object>(std::make_shared<Scratch>())](Arguments) -> Result<Value> {
    return Value(scratch);
  };
}

}  // namespace steppe::gotemplate
