#include "agent/jobspec/template_library/written.h"

#include <algorithm>
#include <cmath>
#include <format>

#include "agent/jobspec/template_library/typed.h"
#include "agent/lib/gotemplate/format.h"
#include "init/base/text.h"
#include "init/json/writer.h"

namespace steppe::gotemplate {
namespace {

using Entries = std::vector<std::pair<std::string, Value>>;

// A map's entries or a struct's fields.
Entries entries_of(const Value& value) {
  if (value.record() != nullptr) return {value.record()->fields.begin(), value.record()->fields.end()};
  return {value.map()->entries.begin(), value.map()->entries.end()};
}

bool is_table(const Value& value) { return value.map() != nullptr || value.record() != nullptr; }

std::string in_quotes(std::string_view text) {
  std::string out;
  json::append_quoted(&out, text);
  return out;
}

// ---- JSON, as Go's encoder writes it ----

class JsonText {
 public:
  explicit JsonText(std::string_view indent) : indent_(indent) {}
  std::string out;

  void write(const Value& value, size_t depth) {
    if (value.is_json_number()) {
      out += *value.text();
      return;
    }
    switch (value.kind()) {
      case Value::Kind::kNil: out += "null"; return;
      case Value::Kind::kBool: out += *value.boolean() ? "true" : "false"; return;
      case Value::Kind::kInt: out += std::to_string(*value.integer()); return;
      case Value::Kind::kUint: out += std::to_string(*value.natural()); return;
      case Value::Kind::kFloat: json::append_number(&out, *value.real()); return;
      case Value::Kind::kText: json::append_quoted(&out, *value.text()); return;
      case Value::Kind::kObject: json::append_quoted(&out, show(value)); return;
      default: break;
    }
    const bool table = is_table(value);
    const Entries fields = table ? entries_of(value) : Entries();
    const size_t count = table ? fields.size() : value.list()->size();
    out += table ? '{' : '[';
    for (size_t i = 0; i < count; ++i) {
      if (i > 0) out += ',';
      new_line(depth + 1);
      if (table) out += in_quotes(fields[i].first) + (indent_.empty() ? ":" : ": ");
      write(table ? fields[i].second : (*value.list())[i], depth + 1);
    }
    if (count > 0) new_line(depth);
    out += table ? '}' : ']';
  }

 private:
  void new_line(size_t depth) {
    if (indent_.empty()) return;
    out += '\n';
    for (size_t i = 0; i < depth; ++i) out += indent_;
  }
  std::string_view indent_;
};

// ---- YAML ----

// Whether a reader would take the text for something else: a number, a date, a word with a meaning.
bool has_meaning(std::string_view text) {
  static constexpr std::string_view kWords[] = {"~", "null", "true", "false", "yes",   "no",   "on", "off",
                                                "y", "n",    ".inf", "-.inf", "+.inf", ".nan", "<<", "="};
  if (std::ranges::contains(kWords, lower(text))) return true;
  const char first = text.front();
  return (first >= '0' && first <= '9') || ((first == '-' || first == '+' || first == '.') && text.size() > 1 &&
                                            ((text[1] >= '0' && text[1] <= '9') || text[1] == '.'));
}

bool is_plain(std::string_view text) {
  if (text.empty() || text.front() == ' ' || text.back() == ' ' || has_meaning(text)) return false;
  if (std::string_view(",[]{}#&*!|>'\"%@`").contains(text.front())) return false;
  if (std::string_view("-?:").contains(text.front()) && (text.size() == 1 || text[1] == ' ')) return false;
  if (text.contains(": ") || text.contains(" #") || text.ends_with(':')) return false;
  return std::ranges::none_of(text, [](char c) { return static_cast<unsigned char>(c) < ' ' || c == 0x7f; });
}

// Double quotes for what would be read as something else, single ones for what only looks like syntax.
std::string yaml_scalar(const std::string& text) {
  if (is_plain(text)) return text;
  const bool controls =
      std::ranges::any_of(text, [](char c) { return static_cast<unsigned char>(c) < ' ' || c == 0x7f; });
  return text.empty() || controls || has_meaning(text) ? in_quotes(text) : "'" + replace_all(text, "'", "''") + "'";
}

class YamlText {
 public:
  std::string out;

  // `column`: of what stands on lines of its own below here.
  void write(const Value& value, size_t column) {
    if (value.list() != nullptr && !value.list()->empty()) {
      for (const Value& item : *value.list()) {
        begin_line(column);
        out += "- ";
        inline_start_ = true;
        write(item, column + 2);
        inline_start_ = false;
      }
      return;
    }
    if (is_table(value) && !entries_of(value).empty()) {
      for (const auto& [key, item] : entries_of(value)) {
        begin_line(column);
        out += yaml_scalar(key) + ":";
        const bool block =
            (item.list() != nullptr && !item.list()->empty()) || (is_table(item) && !entries_of(item).empty());
        out += block ? "" : " ";
        write(item, item.list() != nullptr ? column : column + 2);
      }
      return;
    }
    scalar(value, column);
    inline_start_ = false;
  }

 private:
  // The first line of what a "- " begins stands behind it.
  void begin_line(size_t column) {
    if (std::exchange(inline_start_, false)) return;
    if (!out.empty()) out += '\n';
    out.append(column, ' ');
  }

  void scalar(const Value& value, size_t column) {
    if (value.list() != nullptr) out += "[]";
    else if (is_table(value)) out += "{}";
    else if (value.is_nil()) out += "null";
    else if (value.text() != nullptr && !value.is_json_number()) text(*value.text(), column);
    else out += show(value);
  }

  void text(const std::string& text, size_t column) {
    const bool lines =
        text.contains('\n') && text.front() != ' ' && text.front() != '\n' &&
        std::ranges::none_of(text, [](char c) { return static_cast<unsigned char>(c) < ' ' && c != '\n'; });
    if (!lines) {
      out += yaml_scalar(text);
      return;
    }
    const size_t ends = text.size() - 1 - std::min(text.find_last_not_of('\n'), text.size() - 1);
    out += ends == 0 ? "|-" : ends == 1 ? "|" : "|+";
    const std::string_view body = std::string_view(text).substr(0, text.size() - (ends > 0 ? 1 : 0));
    for (const std::string_view line : split(body, '\n')) {
      out += '\n';
      if (!line.empty()) out.append(std::max<size_t>(column, 2), ' ').append(line);
    }
  }

  bool inline_start_ = false;
};

// ---- TOML ----

class TomlText {
 public:
  std::string out;

  Result<> table(const Value& value, const std::string& path, size_t depth) {
    const std::string indent(depth > 0 ? 2 * depth : 0, ' ');
    const Entries fields = entries_of(value);
    for (const auto& [key, item] : fields) {
      if (item.is_nil() || is_table(item) || is_tables(item)) continue;
      STEPPE_TRY(const std::string text, scalar(item));
      out += std::format("{}{} = {}\n", indent, name(key), text);
    }
    for (const auto& [key, item] : fields) {
      const std::string below = path.empty() ? name(key) : path + "." + name(key);
      if (is_table(item)) {
        heading(indent, std::format("[{}]", below));
        STEPPE_TRY_VOID(table(item, below, depth + 1));
      } else if (is_tables(item)) {
        for (const Value& one : *item.list()) {
          heading(indent, std::format("[[{}]]", below));
          STEPPE_TRY_VOID(table(one, below, depth + 1));
        }
      }
    }
    return {};
  }

 private:
  static bool is_tables(const Value& value) {
    return value.list() != nullptr && !value.list()->empty() && std::ranges::all_of(*value.list(), is_table);
  }
  static std::string name(const std::string& key) {
    const bool bare = !key.empty() && std::ranges::all_of(key, [](char c) {
      return (c >= '0' && c <= '9') || (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || c == '_' || c == '-';
    });
    return bare ? key : in_quotes(key);
  }

  void heading(const std::string& indent, const std::string& text) {
    if (!out.empty() && indent.empty()) out += '\n';
    out += indent + text + "\n";
  }

  static Result<std::string> scalar(const Value& value) {
    if (value.text() != nullptr && !value.is_json_number()) return in_quotes(*value.text());
    if (value.real() != nullptr) {
      if (!std::isfinite(*value.real())) return std::isnan(*value.real()) ? "nan" : *value.real() > 0 ? "inf" : "-inf";
      const std::string digits = format_float(*value.real(), std::fabs(*value.real()) < 1e21 ? 'f' : 'e', -1);
      return digits.find_first_of(".e") == digits.npos ? digits + ".0" : digits;
    }
    if (value.list() == nullptr) return show(value);
    std::string text = "[";
    for (const Value& item : *value.list()) {
      if (item.is_nil() || is_table(item)) return Error(Code::kInvalid, "a list in TOML holds tables alone, or none");
      STEPPE_TRY(const std::string one, scalar(item));
      text += (text.size() > 1 ? ", " : "") + one;
    }
    return text + "]";
  }
};

}  // namespace

std::string to_json(const Value& value, std::string_view indent, Escape escape) {
  JsonText text(indent);
  text.write(value, 0);
  if (escape == Escape::kNone) return std::move(text.out);
  std::string out;
  for (const char c : text.out) {
    if (c == '<' || c == '>' || c == '&') out += std::format("\\u{:04x}", static_cast<unsigned>(c));
    else out += c;
  }
  return out;
}

std::string to_yaml(const Value& value) {
  YamlText text;
  text.write(value, 0);
  return std::move(text.out);
}

Result<std::string> to_toml(const Value& value) {
  if (!is_table(value)) return {Code::kInvalid, std::format("a TOML document is a map, not a {}", type_name(value))};
  TomlText text;
  STEPPE_TRY_VOID(text.table(value, "", 0));
  return std::string(trim(text.out));
}

}  // namespace steppe::gotemplate
