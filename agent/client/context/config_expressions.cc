#include "agent/client/context/config_expressions.h"

#include <algorithm>
#include <cctype>

#include "agent/jobspec/functions.h"
#include "init/base/or_default.h"
#include "init/base/text.h"
#include "init/hcl/parser.h"

namespace steppe::client {
namespace {

constexpr size_t kLongestExpression = 1024;
constexpr int kMaxBraces = 4, kMaxNameParts = 16;
constexpr uint64_t kStepsOfParsing = 20;

const hcl::FunctionTable& config_functions() {
  static const hcl::FunctionTable table = [] {
    const jobspec::ParseOptions options;
    hcl::FunctionTable all = jobspec::make_functions(options), chosen;
    for (const char* name : {"abs", "coalesce", "concat", "jsondecode", "jsonencode", "length", "lower", "max", "min",
                             "strlen", "substr", "upper"}) {
      chosen.insert(all.extract(name));
    }
    chosen["reverse"] = all.at("strrev");
    return chosen;
  }();
  return table;
}

hcl::Value object_of(hcl::Value::Mapping members) {
  return or_default(hcl::Value::make_mapping(hcl::Kind::kObject, std::move(members)));
}

// "a.b" becomes the member b of an object a, which replaces a text named "a".
hcl::Value::Mapping nested(const EnvMap& names, int depth) {
  hcl::Value::Mapping out;
  std::map<std::string, EnvMap> objects;
  for (const auto& [name, value] : names) {
    const size_t dot = name.find('.');
    if (dot == std::string::npos || depth == kMaxNameParts) out[name] = value;
    else objects[name.substr(0, dot)][name.substr(dot + 1)] = value;
  }

  for (const auto& [name, members] : objects) out[name] = object_of(nested(members, depth + 1));
  return out;
}

// A shell's ${NOMAD_NAME:-default} is no plain name.
bool is_reserved_name(std::string_view name) {
  const bool is_plain = std::ranges::all_of(
      name, [](unsigned char c) { return std::isalnum(c) != 0 || c == '_' || c == '-' || c == '.'; });
  return is_plain && (name.starts_with("meta.") || name.starts_with("attr.") || name.starts_with("node.") ||
                      name.starts_with("NOMAD_"));
}

}  // namespace

std::optional<std::string> ConfigExpressions::evaluate(std::string_view text) {
  if (!budget_.take_steps(kStepsOfParsing).ok() || !budget_.take_bytes(text.size()).ok()) return std::nullopt;

  const hcl::Source source{"config", std::string(text)};
  hcl::Diagnostics diagnostics;
  const hcl::ExprPtr parsed = hcl::parse_template(source, diagnostics);
  if (!parsed || diagnostics.has_errors()) return std::nullopt;

  if (!scope_) {
    const EnvMap names = names_();
    scope_ = hcl::Scope{nested(names, 0)};
    scope_->variables["env"] = object_of({names.begin(), names.end()});
  }

  hcl::Evaluation evaluation{source, &*scope_, config_functions(), budget_, diagnostics};
  const hcl::Value value = hcl::evaluate(*parsed, evaluation).value_or(hcl::Value());
  switch (value.kind()) {
    case hcl::Kind::kString: return value.string();
    case hcl::Kind::kNumber: return value.number().text();
    case hcl::Kind::kBool: return value.boolean() ? "true" : "false";
    default: return std::nullopt;
  }
}

// `text` begins with "${". Returns how much of it was used.
size_t ConfigExpressions::expand_one(std::string_view text, std::string& out) {
  size_t end = text.find('}');
  for (int braces = 0; braces < kMaxBraces && end != std::string_view::npos; ++braces) {
    const std::string_view inside = text.substr(2, end - 2);
    if (parse_uint(inside).ok()) break;  // a shell's ${1}

    std::optional<std::string> value = lookup_(inside);
    if (!value) value = evaluate(text.substr(0, end + 1));
    if (value) {
      out += *value;
      return end + 1;
    }

    if (is_reserved_name(inside)) unknown_names_.emplace(inside);

    // Only a string or an object can hold a brace that does not end the expression.
    if (inside.find_first_of("\"{") == std::string_view::npos) break;
    end = text.find('}', end + 1);
  }

  out += "${";
  return 2;
}

std::string ConfigExpressions::expand(std::string_view text) {
  if (text.contains("%{")) {
    if (std::optional<std::string> whole = evaluate(text)) return *std::move(whole);
  }

  std::string out;
  while (!text.empty()) {
    size_t used = 1;
    if (text.starts_with("$${") || text.starts_with("%%{")) {
      out += text.substr(1, 2);
      used = 3;
    } else if (text.starts_with("${")) {
      used = expand_one(text.substr(0, kLongestExpression), out);
    } else {
      out += text.front();
    }
    text.remove_prefix(used);
  }
  return out;
}

}  // namespace steppe::client
