#include "agent/client/templates/template_variables.h"

#include <algorithm>
#include <format>

#include "agent/client/templates/template_lookups.h"
#include "agent/jobspec/template_library/library.h"
#include "agent/lib/gotemplate/format.h"
#include "agent/schema/tenancy.pb.h"
#include "init/base/text.h"

namespace steppe::client {
namespace {

constexpr std::string_view kWithheld = "<redacted>";

// Prints as a text, and has fields beside: an item, which is its value; a variable in a list, which is its path.
class TextWithFields final : public gotemplate::Object {
 public:
  TextWithFields(std::string text, gotemplate::Record fields) : text_(std::move(text)), fields_(std::move(fields)) {}

  Result<gotemplate::Value> call(std::string_view name, std::span<const gotemplate::Value>) override {
    if (name == "String") return gotemplate::Value(text_);
    if (const gotemplate::Value* found = fields_.find(name)) return *found;
    return Error(Code::kNotFound, std::format("can't evaluate field {} in type {}", name, fields_.type));
  }
  std::string text() const override { return text_; }

 private:
  const std::string text_;
  const gotemplate::Record fields_;
};

gotemplate::Value text_with_fields(std::string text, gotemplate::Record fields) {
  return std::shared_ptr<gotemplate::Object>(std::make_shared<TextWithFields>(std::move(text), std::move(fields)));
}

gotemplate::Value variable_time(int64_t unix_ns) {
  const std::string text = format_rfc3339(WallTime{unix_ns});
  return text_with_fields(
      text, {"nanoTime", {{"Time", gotemplate::time_value({unix_ns})}, {"Unix", unix_ns / 1'000'000'000}}});
}

gotemplate::Value variable_metadata(const schema::Variable& variable) {
  return text_with_fields(variable.path(), {"NomadVarMeta",
                                            {{"Namespace", variable.namespace_()},
                                             {"Path", variable.path()},
                                             {"CreateIndex", variable.create_index()},
                                             {"ModifyIndex", variable.modify_index()},
                                             {"CreateTime", variable_time(variable.create_time())},
                                             {"ModifyTime", variable_time(variable.modify_time())}}});
}

gotemplate::Value variable_items(const schema::Variable& variable) {
  const gotemplate::Value metadata = variable_metadata(variable);
  const auto item = [&](const std::string& key, const std::string& value) {
    return text_with_fields(value, {"NomadVarItem", {{"Key", key}, {"Value", value}, {"Metadata", metadata}}});
  };
  gotemplate::Map map{.zero = item("", ""), .shared = true};
  gotemplate::Map plain{.zero = "", .shared = true};
  gotemplate::List keys;
  gotemplate::List values;
  gotemplate::List tuples;
  for (const auto& [key, value] :
       std::map<std::string, std::string>(variable.items().begin(), variable.items().end())) {
    map.entries.emplace(key, item(key, value));
    plain.entries.emplace(key, value);
    keys.emplace_back(key);
    values.emplace_back(value);
    tuples.emplace_back(gotemplate::Record{"NomadVarTuple", {{"K", key}, {"V", value}}});
  }
  const gotemplate::Record parent{"NomadVariable",
                                  {{"Namespace", variable.namespace_()},
                                   {"Path", variable.path()},
                                   {"Items", map},
                                   {"Metadata", metadata},
                                   {"CreateIndex", variable.create_index()},
                                   {"ModifyIndex", variable.modify_index()},
                                   {"CreateTime", variable_time(variable.create_time())},
                                   {"ModifyTime", variable_time(variable.modify_time())}}};
  map.methods = gotemplate::Record{"NomadVarItems",
                                   {{"Keys", keys},
                                    {"Values", values},
                                    {"Tuples", tuples},
                                    {"Metadata", metadata},
                                    {"Parent", parent},
                                    {"ItemsMap", plain}}};
  return map;
}

// "path", "path@namespace" or "path@namespace.region".
Result<VariableRead> variable_named(std::span<const gotemplate::Value> arguments, const VariableScope& scope,
                                    bool list) {
  if (arguments.size() > 1 || (arguments.empty() && !list))
    return Error(Code::kInvalid, std::format("wrong number of args: want 1 got {}", arguments.size()));
  if (!arguments.empty() && arguments[0].text() == nullptr && arguments[0].object() == nullptr)
    return Error(Code::kInvalid, "takes a path");
  const std::string name = arguments.empty() ? "" : gotemplate::show(arguments[0]);
  std::string_view path = trim(name);
  std::string_view space;
  if (const size_t at = path.find('@'); at != std::string_view::npos) {
    space = path.substr(at + 1);
    path = path.substr(0, at);
  }
  if (const size_t dot = space.find('.'); dot != std::string_view::npos) {
    if (space.substr(dot + 1) != scope.region)
      return Error(Code::kUnsupported, "a task reads variables of its own region alone");
    space = space.substr(0, dot);
  }
  while (path.starts_with('/')) path.remove_prefix(1);
  while (!list && path.ends_with('/')) path.remove_suffix(1);
  return VariableRead{space.empty() ? scope.namespace_name : std::string(space), std::string(path), list};
}

enum class WhenAbsent : uint8_t { kGoOn, kWait };

Result<gotemplate::Value> read_variable(const VariableScope& scope, std::span<const gotemplate::Value> arguments,
                                        bool list, WhenAbsent absent) {
  STEPPE_TRY(const VariableRead key, variable_named(arguments, scope, list));
  if (key.path.empty() && !list) return gotemplate::Value();
  const auto found = scope.known.by_key.find(key);
  const bool known = found != scope.known.by_key.end();
  const bool first = scope.reads.versions.try_emplace(key, known ? found->second.version : "").second;
  if (!known) return list ? gotemplate::Value(gotemplate::List()) : gotemplate::Value();
  if (found->second.denied) {
    scope.reads.note_denied(key);
    return Error(Code::kDenied,
                 std::format("Permission denied: the task may not read {}@{}", key.path, key.namespace_name));
  }
  const gotemplate::Value& value = found->second.value;
  const std::string name =
      std::format("nomad.var.{}({}@{}.{})", list ? "list" : "block", key.path, key.namespace_name, scope.region);
  const bool lacks = absent == WhenAbsent::kWait && (list ? !value.truth() : value.is_nil());
  if (lacks && scope.reads.missing.empty()) scope.reads.cause = missing_cause(key);
  if (lacks && (first || !std::ranges::contains(scope.reads.missing, name))) scope.reads.missing.push_back(name);
  return value;
}

}  // namespace

KnownVariable KnownVariable::of(const VariableRead& key, const schema::VariablesFound& found) {
  KnownVariable out{.denied = found.denied(), .version = found.denied() ? "denied" : "found"};
  out.encoded = Secret(found.SerializeAsString());
  gotemplate::List listed;
  for (const schema::Variable& variable : found.variables()) {
    out.version += std::format(" {} {}", variable.path(), variable.modify_time());
    if (key.list) listed.push_back(variable_metadata(variable));
    else out.value = variable_items(variable);
  }
  if (key.list) out.value = std::move(listed);
  return out;
}

void VariableReads::note_denied(const Dependency& dependency) {
  cause = {schema::TaskCause::Kind::kDenied, describe(dependency)};
  missing.push_back(cause.subject + ": Permission denied");
}

bool VariableReads::unknown() const {
  return std::ranges::any_of(versions, [](const auto& read) { return read.second.empty(); });
}

bool VariableReads::outdated_by(const KnownVariables& known) const {
  return files_changed || std::ranges::any_of(versions, [&](const auto& read) {
           const auto found = known.by_key.find(read.first);
           return found != known.by_key.end() && found->second.version != read.second;
         });
}

void add_variable_functions(gotemplate::Functions& out, const VariableScope& scope) {
  using Given = std::span<const gotemplate::Value>;
  out["nomadVar"] = [&scope](Given given) { return read_variable(scope, given, false, WhenAbsent::kWait); };
  out["nomadVarList"] = [&scope](Given given) { return read_variable(scope, given, true, WhenAbsent::kGoOn); };
  out["nomadVarListSafe"] = [&scope](Given given) { return read_variable(scope, given, true, WhenAbsent::kWait); };
  out["nomadVarExists"] = [&scope](Given given) -> Result<gotemplate::Value> {
    STEPPE_TRY(const gotemplate::Value items, read_variable(scope, given, false, WhenAbsent::kGoOn));
    return gotemplate::Value(!items.is_nil());
  };
}

void note_missing_item(VariableReads& reads, const gotemplate::Map& map, const std::string& key) {
  const gotemplate::Record* methods = map.methods.record();
  if (methods == nullptr || methods->type != "NomadVarItems" || !reads.missing_item.empty()) return;

  const std::string& path = *methods->find("Parent")->record()->find("Path")->text();
  reads.missing_item = std::format("the variable {} had no item \"{}\", so a template got an empty value", path, key);
}

std::string without_secrets(std::string message, std::string_view source, const KnownVariables& known) {
  for (const auto& [key, variable] : known.by_key) {
    const gotemplate::Value items = secret_items_of(key, variable);
    if (items.map() == nullptr) continue;
    for (const auto& [name, item] : items.map()->entries) {
      const std::string value = gotemplate::show(item);
      if (value.size() < 3) continue;  // it would be found in every word
      for (size_t at = message.find(value); at != std::string::npos; at = message.find(value, at + kWithheld.size()))
        message.replace(at, value.size(), kWithheld);
    }
  }
  for (size_t open = message.find('"'); open != std::string::npos;) {
    size_t close = open + 1;
    while (close < message.size() && message[close] != '"') close += message[close] == '\\' ? 2 : 1;
    close = std::min(close, message.size());
    if (!source.contains(std::string_view(message).substr(open + 1, close - open - 1))) {
      message.replace(open + 1, close - open - 1, kWithheld);
      close = open + 1 + kWithheld.size();
    }
    open = message.find('"', close + 1);
  }
  return message;
}

}  // namespace steppe::client
