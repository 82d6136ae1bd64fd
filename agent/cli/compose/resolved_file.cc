#include "agent/cli/compose/resolved_file.h"

#include <algorithm>

#include "agent/compose/long_forms.h"
#include "init/base/text.h"
#include "init/json/writer.h"

namespace steppe::cli {
namespace {

bool has_only_texts(std::string_view key) {
  constexpr std::string_view kKeys[] = {"environment", "labels",      "args",    "command", "entrypoint", "test",
                                        "options",     "driver_opts", "sysctls", "content", "user",       "restart"};
  return std::ranges::contains(kKeys, key);
}

// Afterwards `is_number` marks each scalar that is printed without quotes as a number or a truth value.
void prepare_for_print(compose::Node& node, size_t depth, bool is_text) {
  const Result<int64_t> whole = parse_int(node.text);
  const bool is_whole = whole.ok() && std::to_string(*whole) == node.text;
  node.is_number = !is_text && ((is_whole && (node.is_number || node.key == "target")) || node.text == "true" ||
                                node.text == "false");
  for (size_t at = node.text.find('$'); at != std::string::npos; at = node.text.find('$', at + 2))
    node.text.insert(at, "$");

  if (node.is_map()) node.erase(compose::kLocalMark);
  for (compose::Node& item : node.items)
    prepare_for_print(item, depth + 1, is_text || (depth >= 2 && has_only_texts(item.key)));
}

compose::Node printed_tree(const compose::Project& project) {
  compose::Node root = project.root.derive(compose::Node::Kind::kMap);
  root.set("name", root.scalar(project.name));
  for (const compose::Node& section : project.root.items) {
    if (section.key != "name" && section.key != "version") root.items.push_back(section);
  }
  prepare_for_print(root, 0, false);
  return root;
}

std::string yaml_scalar(const std::string& text) {
  constexpr std::string_view kKeywords[] = {"true", "false", "yes", "no", "on", "off", "y", "n", "null"};
  const auto may_begin = [](unsigned char c) { return c == '/' || (c < 128 && std::isalpha(c) != 0); };
  const auto may_follow = [&](char c) { return may_begin(c) || std::string_view("0123456789_-.:@=").contains(c); };
  if (!text.empty() && may_begin(text[0]) && std::ranges::all_of(text, may_follow) && !text.ends_with(':') &&
      !std::ranges::contains(kKeywords, lower(text)))
    return text;

  std::string out;
  json::append_quoted(&out, text);
  return out;
}

std::string yaml_leaf(const compose::Node& node) {
  if (node.is_scalar()) return node.is_number ? node.text : yaml_scalar(node.text);
  if (node.is_null()) return "null";
  return node.is_map() ? "{}" : "[]";
}

// The first item goes on with the line that `out` ends in.
void write_yaml_items(const compose::Node& node, const std::string& indent, std::string& out) {
  for (const compose::Node& item : node.items) {
    if (out.ends_with('\n')) out += indent;
    out += node.is_map() ? yaml_scalar(item.key) + ":" : "-";
    out += node.is_map() && !item.items.empty() ? '\n' : ' ';
    if (item.items.empty()) out += yaml_leaf(item) + "\n";
    else write_yaml_items(item, indent + "  ", out);
  }
}

void write_json_tree(const compose::Node& node, json::Writer& out) {
  if (node.is_null()) return out.null();
  if (node.is_scalar()) return node.is_number ? out.raw(node.text) : out.text(node.text);

  node.is_map() ? out.begin_object() : out.begin_array();
  for (const compose::Node& item : node.items) {
    if (node.is_map()) out.key(item.key);
    write_json_tree(item, out);
  }
  node.is_map() ? out.end_object() : out.end_array();
}

}  // namespace

std::string project_as_yaml(const compose::Project& project) {
  std::string out;
  write_yaml_items(printed_tree(project), "", out);
  return out;
}

std::string project_as_json(const compose::Project& project) {
  std::string out;
  json::Writer writer(&out, json::Style::kPretty);
  write_json_tree(printed_tree(project), writer);
  return out + "\n";
}

}  // namespace steppe::cli
