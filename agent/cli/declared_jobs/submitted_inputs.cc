#include "agent/cli/declared_jobs/submitted_inputs.h"

#include "agent/compose/hcl_block.h"
#include "agent/schema/codec.h"
#include "init/base/text.h"
#include "init/hcl/parser.h"

namespace steppe::cli::declared {
namespace {

constexpr size_t kMaxBytesParsed = 64 << 20;

// By name: whether -var takes an expression for it, and not plain text.
std::map<std::string, bool> declared_inputs(const hcl::Source& source) {
  hcl::Diagnostics ignored;
  const hcl::Body body = hcl::parse_body(source, ignored);
  const auto is_structured = [&](const hcl::Attribute* value) {
    const std::string_view text = value == nullptr ? "" : source.slice(value->expr->range);
    return text.starts_with('[') || text.starts_with('{') || text == "true" || text == "false";
  };

  std::map<std::string, bool> inputs;
  for (const hcl::Block& block : body.blocks) {
    if (block.type == "variables") {
      for (const hcl::Attribute& attribute : block.body.attributes) inputs[attribute.name] = is_structured(&attribute);
    }
    if (block.type != "variable" || block.labels.empty()) continue;

    const hcl::Attribute* type = block.body.find("type");
    const std::string_view name = type == nullptr ? "" : source.slice(type->expr->range);
    inputs[block.labels[0].text] =
        name.empty() ? is_structured(block.body.find("default")) : name != "string" && name != "number";
  }
  return inputs;
}

std::string text_for_flag(const hcl::Expr& expr, const std::string& written) {
  const auto* literal = std::get_if<hcl::LiteralExpr>(&expr.node);
  if (literal != nullptr && literal->value.kind() == hcl::Kind::kString) return std::string(literal->value.string());
  const auto* pieces = std::get_if<hcl::TemplateExpr>(&expr.node);
  if (pieces == nullptr) return written;

  std::string text;
  for (const auto& part : pieces->parts) {
    const std::string* piece = std::get_if<std::string>(&part);
    if (piece == nullptr) return written;
    text += *piece;
  }
  return text;
}

bool add_json_inputs(const std::string& text, SubmittedInputs& inputs) {
  schema::Value values;
  if (!schema::read_json(text, &values).ok()) return false;

  for (const auto& [name, value] : values.object().fields()) {
    std::string expression;
    for (const char c : schema::write_json(value)) {
      if (c == '{' && (expression.ends_with('$') || expression.ends_with('%'))) expression += expression.back();
      expression += c;
    }
    inputs[name] = {expression, value.has_text() ? value.text() : expression};
  }
  return true;
}

// Returns false if the text is incomplete.
bool add_inputs(const hcl::Source& source, SubmittedInputs& inputs) {
  if (trim(source.text).starts_with('{')) return add_json_inputs(source.text, inputs);

  hcl::Diagnostics diagnostics;
  const hcl::Body body = hcl::parse_body(source, diagnostics);
  if (diagnostics.has_errors()) return false;

  for (const hcl::Attribute& attribute : body.attributes) {
    const std::string written(trim(source.slice(attribute.expr->range)));
    const std::string text = text_for_flag(*attribute.expr, written);
    inputs[attribute.name] = {text == written ? written : compose::hcl_text(text), text};
  }
  return true;
}

}  // namespace

Result<SubmittedInputs> submitted_inputs(const schema::JobSubmission& submission) {
  // The var files were joined. Each may be JSON, and may set a name again, so they are read value by value.
  SubmittedInputs inputs;
  hcl::Source piece;
  size_t parsed = 0;
  for (const std::string_view line : split(submission.variables(), '\n')) {
    piece.text.append(line).append("\n");
    parsed += piece.text.size();
    if (parsed < kMaxBytesParsed && add_inputs(piece, inputs)) piece.text.clear();
  }
  if (!piece.text.empty()) return {Code::kInvalid, "its var files cannot be read"};

  const std::map<std::string, bool> declared = declared_inputs({"", submission.source()});
  std::erase_if(inputs, [&](const auto& input) { return !declared.contains(input.first); });
  for (const auto& [name, text] : submission.variable_flags()) {
    if (declared.contains(name)) inputs[name] = {declared.at(name) ? text : compose::hcl_text(text), text};
  }
  return inputs;
}

bool reads_files(std::string_view text) {
  for (const std::string_view name : {"file", "filebase64"}) {
    for (size_t at = text.find(name); at != std::string_view::npos; at = text.find(name, at + 1)) {
      const size_t next = text.find_first_not_of(" \t\r\n", at + name.size());
      if (next != std::string_view::npos && text[next] == '(') return true;
    }
  }
  return false;
}

}  // namespace steppe::cli::declared
