#include "agent/model/secret_references.h"

#include <algorithm>
#include <format>

#include "agent/model/quoted.h"
#include "agent/schema/job.pb.h"
#include "init/base/text.h"

namespace steppe::model {
namespace {

constexpr std::string_view kSecretRoot = "secret.";
constexpr std::string_view kSecretNameBytes = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-.";
constexpr std::string_view kBytesBeforeOperand = "{([,?!~ \t\n";
constexpr size_t kMaxSecretExpressionBytes = 1024;  // A node evaluates no longer one.
constexpr std::string_view kVerbatimFields[] = {"embedded_tmpl", "actions", "scaling_policies", "secrets"};

// A driver's `config` also has directives and escapes.
enum class FieldSyntax : uint8_t { kNames, kConfig };

// Reads `secret.db.password` or `secret.db["password"]` from the start of `text`.
std::string leading_secret_name(std::string_view text) {
  std::string name(text.substr(0, text.find_first_not_of(kSecretNameBytes)));
  text.remove_prefix(name.size());

  const size_t end = text.find("\"]", 2);
  if (text.starts_with("[\"") && end != std::string_view::npos) name += std::format(".{}", text.substr(2, end - 2));
  return name;
}

// `text` begins with "${" or "%{". An expression with a nested one is left to that one.
void scan_expression(std::string_view text, FieldSyntax syntax, std::vector<SecretReference>& out) {
  std::vector<std::string> names;
  bool quoted = false;

  for (size_t at = 2; at < text.size(); ++at) {
    const std::string_view rest = text.substr(at);
    if (rest.starts_with("${") || rest.starts_with("%{")) return;
    if (text[at] == '"' && text[at - 1] != '\\') quoted = !quoted;
    if (quoted) continue;

    if (rest.starts_with(kSecretRoot) && kBytesBeforeOperand.contains(text[at - 1]))
      names.push_back(leading_secret_name(rest));
    if (text[at] != '}') continue;

    for (std::string& name : names)
      out.push_back({std::move(name), std::string(text.substr(0, at + 1)), syntax == FieldSyntax::kConfig});
    return;
  }
}

void scan_field_text(std::string_view text, FieldSyntax syntax, std::vector<SecretReference>& out) {
  for (size_t brace = text.find('{', 1); brace != std::string_view::npos; brace = text.find('{', brace + 1)) {
    const char sign = text[brace - 1];
    const bool doubled = brace > 1 && text[brace - 2] == sign;
    const bool opens = syntax == FieldSyntax::kConfig ? (sign == '$' || sign == '%') && !doubled : sign == '$';
    if (opens) scan_expression(text.substr(brace - 1, kMaxSecretExpressionBytes), syntax, out);
  }
}

// Goes by reflection, so that a new field is covered too.
void scan_fields(const google::protobuf::Message& message, FieldSyntax outer, std::vector<SecretReference>& out) {
  using Field = google::protobuf::FieldDescriptor;
  const google::protobuf::Reflection& reflection = *message.GetReflection();
  std::vector<const Field*> fields;
  reflection.ListFields(message, &fields);

  for (const Field* field : fields) {
    if (std::ranges::contains(kVerbatimFields, std::string_view(field->name()))) continue;
    const FieldSyntax syntax = field->name() == "config" ? FieldSyntax::kConfig : outer;
    const bool repeated = field->is_repeated();
    const int count = repeated ? reflection.FieldSize(message, field) : 1;

    for (int i = 0; i < count; ++i) {
      if (field->cpp_type() == Field::CPPTYPE_MESSAGE) {
        const auto& inner =
            repeated ? reflection.GetRepeatedMessage(message, field, i) : reflection.GetMessage(message, field);
        scan_fields(inner, syntax, out);
      } else if (field->cpp_type() == Field::CPPTYPE_STRING) {
        const std::string text =
            repeated ? reflection.GetRepeatedString(message, field, i) : reflection.GetString(message, field);
        scan_field_text(text, syntax, out);
      }
    }
  }
}

Result<> check_secret_reference(const schema::Task& task, const SecretReference& reference) {
  if (!reference.in_config && !reference.is_plain())
    return {Code::kInvalid, "only `config` evaluates expressions: write ${secret.BLOCK.ITEM}, or use a template"};

  std::vector<std::string> blocks;
  for (const schema::Secret& secret : task.secrets()) {
    const bool takes_all_items = !reference.is_plain() && reference.name == std::string(kSecretRoot) + secret.name();
    if (takes_all_items || !reference.item_of(secret.name()).empty()) return {};
    blocks.push_back(go_quoted(secret.name()));
  }

  if (blocks.empty()) return {Code::kInvalid, "the task has no secret block: add one"};
  return {Code::kInvalid, "expected ${secret.BLOCK.ITEM} with one of the task's secret blocks: " + join(blocks, ", ")};
}

}  // namespace

std::string_view SecretReference::item_of(std::string_view block) const {
  const std::string prefix = std::format("{}{}.", kSecretRoot, block);
  return name.starts_with(prefix) ? std::string_view(name).substr(prefix.size()) : std::string_view();
}

std::vector<SecretReference> secret_references(std::string_view text) {
  std::vector<SecretReference> found;
  scan_field_text(text, FieldSyntax::kNames, found);
  return found;
}

std::vector<SecretReference> secret_references(const schema::Task& task) {
  // Reflection is slow, and most tasks use no secret.
  std::vector<SecretReference> found;
  if (task.SerializeAsString().contains(kSecretRoot)) scan_fields(task, FieldSyntax::kNames, found);

  // A variable's name may have dots, and a script may have an object named `secret`.
  std::erase_if(found, [&](const SecretReference& one) {
    return task.env().contains(one.name) || (task.secrets().empty() && std::ranges::count(one.name, '.') < 2);
  });
  std::ranges::stable_sort(found, {}, &SecretReference::expression);
  return found;
}

Result<> check_secret_references(const schema::Task& task) {
  for (const SecretReference& reference : secret_references(task))
    STEPPE_TRY_VOID(check_secret_reference(task, reference).wrap(reference.expression));
  return {};
}

}  // namespace steppe::model
