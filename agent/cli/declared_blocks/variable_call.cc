#include "agent/cli/declared_blocks/variable_call.h"

#include <algorithm>
#include <format>
#include <iterator>

#include "agent/cli/declared_blocks/block_writer.h"
#include "init/base/bytes.h"
#include "init/base/text.h"

namespace steppe::cli::declared {
namespace {

constexpr std::string_view kCallMember = "variable";  // Its value is a list, which no pair of a user has.
constexpr size_t kMaxVariablePath = 128;

bool is_path_letter(unsigned char c) { return (c < 0x80 && std::isalnum(c) != 0) || c == '-' || c == '_'; }

// Returns "" for anything but a plain text.
std::string constant_text(const hcl::Expr& expr) {
  if (const auto* literal = std::get_if<hcl::LiteralExpr>(&expr.node))
    return literal->value.kind() == hcl::Kind::kString ? literal->value.string() : "";

  const auto* pattern = std::get_if<hcl::TemplateExpr>(&expr.node);
  if (pattern == nullptr || pattern->parts.size() != 1) return "";
  const auto* text = std::get_if<std::string>(pattern->parts.data());
  return text == nullptr ? "" : *text;
}

struct KeyedValue {
  std::string key;
  const hcl::Expr* expr;
};

void collect_values(const std::string& key, const hcl::Expr& expr, std::vector<KeyedValue>& values) {
  if (const auto* tuple = std::get_if<hcl::TupleExpr>(&expr.node)) {
    for (const hcl::ExprPtr& item : tuple->items) collect_values(key, *item, values);
  } else if (const auto* object = std::get_if<hcl::ObjectExpr>(&expr.node)) {
    for (const auto& item : object->items) collect_values(key + "." + constant_text(*item.key), *item.value, values);
  } else {
    values.push_back({key, &expr});
  }
}

void collect_values(const std::string& prefix, const hcl::Body& body, std::vector<KeyedValue>& values) {
  for (const hcl::Attribute& attribute : body.attributes)
    collect_values(prefix + attribute.name, *attribute.expr, values);

  for (const hcl::Block& block : body.blocks) {
    std::string inner = prefix + block.type + ".";
    for (const hcl::Label& label : block.labels) inner += label.text + ".";
    collect_values(inner, block.body, values);
  }
}

}  // namespace

VariableCall VariableCall::for_export(const std::vector<std::string>& path, std::string item) {
  VariableCall call{.item = std::move(item)};
  for (const std::string& part : path) {
    if (!call.path.empty() && !part.empty()) call.path += '/';
    for (const char c : part)
      call.path += is_path_letter(c) ? std::string(1, c) : std::format("~{:02X}", static_cast<unsigned char>(c));
  }

  if (call.path.size() > kMaxVariablePath)
    call.path = std::format("{}~{:08x}", call.path.substr(0, kMaxVariablePath - 9), crc32c(as_bytes(call.path)));
  return call;
}

Result<VariableCall> VariableCall::parse(const hcl::Expr& expr) {
  std::vector<std::string> words;
  if (is_variable_call(expr)) {
    for (const hcl::ExprPtr& argument : std::get<hcl::CallExpr>(expr.node).arguments)
      words.push_back(constant_text(*argument));
  }
  if (words.size() == 2) words.emplace_back(kSecretsNamespace);
  if (words.size() != 3 || std::ranges::contains(words, std::string()))
    return {Code::kInvalid, R"(a secret belongs in a variable: expected variable("PATH", "ITEM"))"};

  const auto is_allowed = [](char c) { return is_path_letter(c) || c == '/' || c == '~'; };
  if (words[0].size() > kMaxVariablePath || !std::ranges::all_of(words[0], is_allowed))
    return {Code::kInvalid, "a variable's path has at most 128 letters, digits, and the signs - _ ~ /"};
  return VariableCall{words[0], words[1], words[2]};
}

std::optional<VariableCall> VariableCall::from_json(const Json& value) {
  const std::vector<std::string> words = texts_at(value, kCallMember);
  if (words.size() != 3) return std::nullopt;
  return VariableCall{words[0], words[1], words[2]};
}

std::string VariableCall::text() const {
  return std::format("variable({}, {}{})", data_literal(path), data_literal(item),
                     space == kSecretsNamespace ? "" : ", " + data_literal(space));
}

Json VariableCall::json() const { return json_with(kCallMember, json_texts({path, item, space})); }

bool is_variable_call(const hcl::Expr& expr) {
  const auto* call = std::get_if<hcl::CallExpr>(&expr.node);
  return call != nullptr && call->name == "variable";
}

std::vector<Json*> variable_slots(Json& tree) {
  if (VariableCall::from_json(tree)) return {&tree};

  std::vector<Json*> slots;
  const auto search = [&](Json& inner) { std::ranges::copy(variable_slots(inner), std::back_inserter(slots)); };
  for (int i = 0; i < tree.list().items_size(); ++i) search(*tree.mutable_list()->mutable_items(i));
  for (const auto& entry : entries_at(tree, "")) search(tree.mutable_object()->mutable_fields()->at(entry.first));
  return slots;
}

Result<std::string> edit_values(const hcl::Source& source, hcl::Dialect dialect, const ValueEdit& edit) {
  hcl::Diagnostics diagnostics;
  const hcl::Body body = hcl::parse_body(source, diagnostics, dialect);
  if (diagnostics.has_errors()) return error_without_excerpts(diagnostics);

  std::vector<KeyedValue> values;
  collect_values("", body, values);
  std::ranges::sort(values, {}, [](const KeyedValue& value) { return value.expr->range.start; });

  std::string out;
  uint32_t copied = 0;
  for (const auto& [key, expr] : values) {
    const Result<std::optional<std::string>> edited = edit(key, *expr);
    if (!edited.ok())
      return edited.error().wrap(std::format("{}:{}", source.name, hcl::position_at(source, expr->range.start).line));

    const std::optional<std::string>& text = *edited;
    if (!text) continue;
    out.append(source.slice({copied, expr->range.start})).append(*text);
    copied = expr->range.end;
  }
  return out + source.text.substr(copied);
}

Error error_without_excerpts(const hcl::Diagnostics& diagnostics) {
  std::vector<std::string> lines;
  lines.reserve(diagnostics.list().size());
  for (const hcl::Diagnostic& one : diagnostics.list())
    lines.push_back(
        std::format("{}:{},{}: {}; {}", one.file, one.start.line, one.start.column, one.summary, one.detail));
  return {Code::kInvalid, join(lines, "\n")};
}

}  // namespace steppe::cli::declared
