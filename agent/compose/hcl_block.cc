#include "agent/compose/hcl_block.h"

#include <algorithm>
#include <format>

#include "init/base/text.h"

namespace steppe::compose {
namespace {

constexpr size_t kWidestList = 90, kWidestAlignedKey = 200;

// "${" and "%{" begin an expression unless their first character is doubled.
std::string without_expressions(std::string_view text) {
  std::string out;
  for (size_t i = 0; i < text.size(); ++i) {
    out += text[i];
    if ((text[i] == '$' || text[i] == '%') && text.substr(i + 1).starts_with('{')) out += text[i];
  }
  return out;
}

std::string aligned(const std::vector<std::pair<std::string, std::string>>& entries, const std::string& indent) {
  std::string out;
  size_t width = 0;
  for (size_t i = 0; i < entries.size(); ++i) {
    const auto is_long = [&](size_t at) { return entries[at].second.contains('\n'); };
    if (i == 0 || is_long(i - 1) || is_long(i)) {
      width = entries[i].first.size();
      for (size_t next = i; next < entries.size() && !is_long(next); ++next)
        width = std::max(width, entries[next].first.size());
    }

    out += std::format("{}{:{}} = ", indent, entries[i].first, std::min(width, kWidestAlignedKey));
    for (const char c : entries[i].second) out += c == '\n' ? "\n" + indent : std::string(1, c);
    out += '\n';
  }
  return out;
}

}  // namespace

std::string hcl_text(std::string_view text) {
  std::string out = "\"";
  for (const char c : without_expressions(text)) {
    if (c == '"' || c == '\\') out += {'\\', c};
    else if (c == '\n') out += "\\n";
    else if (c == '\t') out += "\\t";
    else if (static_cast<unsigned char>(c) < ' ' || c == 0x7f) out += std::format("\\u{:04x}", static_cast<int>(c));
    else out += c;
  }
  return out + "\"";
}

std::string hcl_config_text(std::string_view text) { return hcl_text(without_expressions(text)); }

std::string hcl_list(const std::vector<std::string>& expressions) {
  const std::string line = join(expressions, ", ");
  return line.size() <= kWidestList ? "[" + line + "]" : "[\n  " + join(expressions, ",\n  ") + ",\n]";
}

std::string hcl_map(const std::vector<std::pair<std::string, std::string>>& entries) {
  std::vector<std::pair<std::string, std::string>> quoted;
  quoted.reserve(entries.size());
  for (const auto& [key, value] : entries) quoted.emplace_back(hcl_text(key), value);
  return "{\n" + aligned(quoted, "  ") + "}";
}

HclBlock& HclBlock::set(std::string key, std::string expression) {
  attributes_.emplace_back(std::move(key), std::move(expression));
  return *this;
}

bool HclBlock::is_empty() const {
  return attributes_.empty() && !head_.contains('"') && std::ranges::all_of(blocks_, &HclBlock::is_empty);
}

void HclBlock::write(std::string& out, const std::string& indent) const {
  if (attributes_.size() == 1 && blocks_.empty() && attributes_[0].second.size() < 60 &&
      !attributes_[0].second.contains('\n')) {
    out += std::format("{}{} {{ {} = {} }}\n", indent, head_, attributes_[0].first, attributes_[0].second);
    return;
  }

  out += std::format("{}{} {{\n{}", indent, head_, aligned(attributes_, indent + "  "));
  bool is_first = attributes_.empty();
  for (const HclBlock& block : blocks_) {
    if (block.is_empty()) continue;
    if (!std::exchange(is_first, false)) out += '\n';
    block.write(out, indent + "  ");
  }
  out += indent + "}\n";
}

std::string HclBlock::text() const {
  std::string out;
  write(out, "");
  return out;
}

}  // namespace steppe::compose
