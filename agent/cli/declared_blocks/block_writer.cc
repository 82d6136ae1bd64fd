#include "agent/cli/declared_blocks/block_writer.h"

#include <algorithm>
#include <format>

#include "agent/cli/declared_blocks/variable_call.h"
#include "init/base/text.h"

namespace steppe::cli::declared {
namespace {

using Assignments = std::vector<std::pair<std::string, std::string>>;

bool is_control(unsigned char c) { return c < ' ' || c == 0x7f; }

std::string name_literal(const std::string& name) {
  const std::string small = lower(name);
  const bool is_bare = !small.empty() && small[0] >= 'a' &&
                       small.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789_-") == std::string::npos;
  return is_bare ? name : data_literal(name);
}

bool fits_heredoc(const std::string& text) {
  return text.ends_with('\n') && !text.contains("EOT") &&
         std::ranges::none_of(text, [](char c) { return c != '\n' && c != '\t' && is_control(c); });
}

// An absent value is written as its zero.
std::string expression_of(Takes takes, const Json& value) {
  if (const auto call = VariableCall::from_json(value)) return call->text();
  if (takes == Takes::kFlag) return value.boolean() ? "true" : "false";
  if (takes == Takes::kCount) return std::to_string(value.integer());
  if (takes == Takes::kSize) return data_literal(size_words(value.integer()));
  if (takes == Takes::kDuration || takes == Takes::kDurationText)
    return data_literal(duration_words(parse_duration(value.text()).value_or(Duration(value.integer())).count()));
  if (takes != Takes::kTexts) return data_literal(value.text());

  std::vector<std::string> items;
  for (const Json& item : value.list().items()) items.push_back(expression_of(Takes::kText, item));
  return "[" + join(items, ", ") + "]";
}

bool differs_from(const BlockKey& key, const Json& value, const Json& usual) {
  const bool is_cleared = key.if_omitted == IfOmitted::kKept && value.has_text() && value.text().empty();
  if (is_absent(value) || is_cleared) return false;
  return key.if_omitted != IfOmitted::kDefault || expression_of(key.takes, value) != expression_of(key.takes, usual);
}

bool is_nested(const BlockKey& key) {
  return key.takes == Takes::kPairs || key.takes == Takes::kBlock || key.takes == Takes::kBlocks;
}

std::string aligned(const Assignments& assignments, const std::string& indent) {
  size_t width = 0;
  for (const auto& assignment : assignments) width = std::max(width, assignment.first.size());

  std::string out;
  for (const auto& [name, expression] : assignments)
    out += std::format("{}{}{} = {}\n", indent, name, std::string(width - name.size(), ' '), expression);
  return out;
}

// Standard HCL, which editors and `fmt` expect, has quoted names only in an object.
bool needs_object(const Json& pairs) {
  return std::ranges::any_of(entries_at(pairs, ""),
                             [](const auto& pair) { return name_literal(pair.first) != pair.first; });
}

std::string pairs_text(const Json& value, const std::string& indent) {
  const bool quotes_names = needs_object(value);
  Assignments pairs;
  for (const auto& [name, item] : entries_at(value, ""))
    pairs.emplace_back(quotes_names ? data_literal(name) : name, expression_of(Takes::kText, item));
  return aligned(pairs, indent);
}

std::string indented_body(const BlockKeys& keys, const Json& object, const std::string& indent) {
  Assignments assignments;
  std::vector<std::string> paragraphs;
  for (const BlockKey& key : keys) {
    const Json& value = at(object, key.member);
    if (key.name.empty()) return pairs_text(value, indent);

    if (!is_nested(key)) {
      if (!differs_from(key, value, key.default_value())) continue;

      if (fits_heredoc(value.text()))
        paragraphs.push_back(std::format("{}{} = <<EOT\n{}EOT\n", indent, key.name, value.text()));
      else assignments.emplace_back(key.name, expression_of(key.takes, value));
      continue;
    }

    for (const Json& item : key.takes == Takes::kBlocks ? items_at(value, "") : std::vector{value}) {
      const std::string inner =
          key.takes == Takes::kPairs ? pairs_text(item, indent + "  ") : indented_body(key.keys, item, indent + "  ");
      const std::string head = key.takes == Takes::kPairs && needs_object(item) ? key.name + " =" : key.name;
      if (!inner.empty()) paragraphs.push_back(std::format("{0}{1} {{\n{2}{0}}}\n", indent, head, inner));
    }
  }

  if (!assignments.empty()) paragraphs.insert(paragraphs.begin(), aligned(assignments, indent));
  return join(paragraphs, "\n");
}

void add_fields(const std::string& prefix, const BlockKeys& keys, const Json& object,
                std::map<std::string, std::string>& fields) {
  for (const BlockKey& key : keys) {
    const Json& given = at(object, key.member);
    const Json value = is_absent(given) ? key.default_value() : given;
    const std::string name = prefix + key.name;
    if (key.is_write_only || is_absent(value)) continue;

    if (key.takes == Takes::kBlock) {
      add_fields(name + ".", key.keys, value, fields);
    } else if (key.takes == Takes::kBlocks) {
      for (int i = 0; i < value.list().items_size(); ++i)
        add_fields(std::format("{}[{}].", name, i), key.keys, value.list().items(i), fields);
    } else if (key.takes == Takes::kPairs) {
      for (const auto& [inner, item] : entries_at(value, ""))
        fields[name + (name.empty() ? "" : ".") + name_literal(inner)] = expression_of(Takes::kText, item);
    } else if (!key.fallback.empty() || differs_from(key, value, {})) {
      if (key.takes == Takes::kSecret) fields[name] = "(secret)";
      else fields[name] = fits_heredoc(value.text()) ? value.text() : expression_of(key.takes, value);
    }
  }
}

}  // namespace

std::string data_literal(std::string_view text) {
  std::string out = "\"";
  for (const char c : text) {
    if (c == '"' || c == '\\') out += {'\\', c};
    else if (c == '\n') out += "\\n";
    else if (is_control(c)) out += std::format("\\u{:04x}", static_cast<int>(c));
    else out += c;
  }
  return out + "\"";
}

std::string block_text(const BlockType& type, const Json& value) {
  std::string head = type.name;
  for (const BlockKey& label : type.labels) head += " " + data_literal(at(value, label.member).text());

  const std::string body = indented_body(type.keys, value, "  ");
  return std::format("{} {{{}{}}}\n", head, body.empty() ? "" : "\n", body);
}

std::string body_text(const BlockKeys& keys, const Json& value) { return indented_body(keys, value, ""); }

std::map<std::string, std::string> shown_fields(const BlockKeys& keys, const Json& value) {
  std::map<std::string, std::string> fields;
  add_fields("", keys, value, fields);
  return fields;
}

}  // namespace steppe::cli::declared
