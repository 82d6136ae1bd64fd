#include "init/machine/settings_tree.h"

#include <algorithm>
#include <cctype>
#include <format>
#include <set>

#include "init/base/text.h"
#include "init/hcl/eval.h"
#include "init/hcl/parser.h"
#include "init/machine/machine_config.h"

namespace steppe::machine {
namespace {

using TreeKind = SettingsTree::Kind;

constexpr std::string_view kOriginMark = "  # ";

// An object that begins with a bare `for` would be a loop.
bool is_bare_name(std::string_view name) {
  const auto fits = [](unsigned char c) { return std::isalnum(c) != 0 || c == '_' || c == '-'; };
  if (name.empty() || name == "for" || name == "null" || !std::ranges::all_of(name, fits)) return false;
  return name[0] != '-' && std::isdigit(static_cast<unsigned char>(name[0])) == 0;
}

// A file's content may have a zero byte, which HCL takes only as an escape.
std::string quoted_text(const std::string& text) {
  std::string out;
  for (const char c : hcl_text(text)) out += c == '\0' ? std::string("\\u0000") : std::string(1, c);
  return out;
}

std::string name_as_key(const std::string& name) { return is_bare_name(name) ? name : quoted_text(name); }

std::string value_as_hcl(const hcl::Value& value) {
  std::vector<std::string> items;
  if (value.is_sequence()) {
    for (const hcl::Value& item : value.sequence()) items.push_back(value_as_hcl(item));
    return "[" + join(items, ", ") + "]";
  }
  if (value.is_mapping()) {
    for (const auto& [key, item] : value.mapping()) items.push_back(name_as_key(key) + " = " + value_as_hcl(item));
    return "{ " + join(items, ", ") + " }";
  }

  switch (value.kind()) {
    case hcl::Kind::kString: return quoted_text(value.string());
    case hcl::Kind::kNumber: return value.number().text();
    case hcl::Kind::kBool: return value.boolean() ? "true" : "false";
    default: return "null";
  }
}

// Blocks of one type keep their order, which matters for links.
void sort_children(SettingsTree& tree) {
  std::ranges::stable_sort(tree.children, {}, [](const SettingsTree& child) {
    return std::pair<bool, std::string_view>(!child.is_leaf(), child.name);
  });
}

class TreeReader {
 public:
  TreeReader(const hcl::Source& source, std::string_view origin) : source_(source), origin_(origin) {
    for (size_t at = 0; at <= source.text.size(); ++at) {
      if (at == source.text.size() || source.text[at] == '\n') line_ends_.push_back(at);
    }
  }

  Result<SettingsTree> read() {
    hcl::Body body = hcl::parse_body(source_, diagnostics_, hcl::Dialect::kConfiguration);
    body.attributes.clear();  // Only `version` stands at the top.

    SettingsTree tree;
    if (!diagnostics_.has_errors()) read_body(body, tree);
    if (diagnostics_.has_errors()) return diagnostics_.to_error();
    return tree;
  }

 private:
  SettingsTree node_at(std::string name, hcl::Range range) const {
    const auto line = std::ranges::lower_bound(line_ends_, size_t{range.start}) - line_ends_.begin() + 1;
    const std::string_view behind = std::string_view(source_.text).substr(range.end);

    std::string_view origin = origin_;
    if (origin.empty() && behind.starts_with(kOriginMark))
      origin = behind.substr(0, behind.find('\n')).substr(kOriginMark.size());
    return {.name = std::move(name), .origin = std::string(origin), .line = static_cast<uint32_t>(line)};
  }

  hcl::Value evaluate(const hcl::Expr& expr) {
    hcl::Evaluation evaluation{source_, nullptr, functions_, budget_, diagnostics_, hcl::UnknownName::kKeepText};
    return hcl::evaluate(expr, evaluation).value_or(hcl::Value());
  }

  static void take_value(const hcl::Value& value, SettingsTree& into) {
    if (value.is_mapping()) {
      into.kind = TreeKind::kObject;
      for (const auto& [key, item] : value.mapping()) {
        into.children.push_back({.name = key, .origin = into.origin, .line = into.line});
        take_value(item, into.children.back());
      }
      sort_children(into);
    } else if (value.is_sequence()) {
      into.kind = TreeKind::kList;
      for (const hcl::Value& item : value.sequence()) into.values.push_back(value_as_hcl(item));
    } else {
      into.kind = TreeKind::kValue;
      into.values = {value_as_hcl(value)};
    }
  }

  SettingsTree read_expression(std::string name, const hcl::Expr& expr) {
    SettingsTree node = node_at(std::move(name), expr.range);
    const auto* object = std::get_if<hcl::ObjectExpr>(&expr.node);
    if (object == nullptr) {
      take_value(evaluate(expr), node);
      return node;
    }

    node.kind = TreeKind::kObject;
    for (const hcl::ObjectExpr::Item& item : object->items) {
      const hcl::Value key = evaluate(*item.key);
      const bool is_text = key.kind() == hcl::Kind::kString;
      node.children.push_back(read_expression(is_text ? key.string() : value_as_hcl(key), *item.value));
    }
    sort_children(node);
    return node;
  }

  void read_body(const hcl::Body& body, SettingsTree& into) {
    for (const hcl::Attribute& attribute : body.attributes)
      into.children.push_back(read_expression(attribute.name, *attribute.expr));

    for (const hcl::Block& block : body.blocks) {
      SettingsTree& child = into.children.emplace_back(node_at(block.type, block.header));
      for (const hcl::Label& label : block.labels) child.labels.push_back(label.text);
      read_body(block.body, child);
    }
    sort_children(into);
  }

  const hcl::Source& source_;
  const std::string_view origin_;
  std::vector<size_t> line_ends_;
  hcl::Diagnostics diagnostics_;
  hcl::Budget budget_{1'000'000, 16U << 20};
  hcl::FunctionTable functions_;
};

// A block that stands several times has its number in the key, from the second one on.
std::vector<std::string> keys_of_children(const SettingsTree& tree, const std::string& above) {
  std::map<std::string, int> seen;
  std::vector<std::string> keys;
  for (const SettingsTree& child : tree.children) {
    std::string key = (above.empty() ? "" : above + ".") + name_as_key(child.name);
    for (const std::string& label : child.labels) key += "." + name_as_key(label);

    const int repeat = seen[key]++;
    keys.push_back(repeat == 0 ? key : std::format("{}[{}]", key, repeat));
  }
  return keys;
}

void add_list_items(SettingsTree& stronger, const SettingsTree& weaker) {
  const size_t before = stronger.values.size();
  std::set<std::string> present(stronger.values.begin(), stronger.values.end());
  for (const std::string& item : weaker.values) {
    if (present.insert(item).second) stronger.values.push_back(item);
  }

  if (stronger.values.size() > before) stronger.origin = (before == 0 ? "" : stronger.origin + ", ") + weaker.origin;
}

void merge_below(SettingsTree& stronger, const SettingsTree& weaker, const std::string& key) {
  if (stronger.kind == TreeKind::kList && weaker.kind == TreeKind::kList && adds_up(key))
    add_list_items(stronger, weaker);
  // Another document's `secret = false` must not expose a file.
  if (stronger.is_leaf() || weaker.is_leaf() || key.starts_with("file.")) return;
  if (weaker.kind == TreeKind::kBlock) stronger.kind = TreeKind::kBlock;

  std::map<std::string, size_t> places;
  for (const std::string& child : keys_of_children(stronger, key)) places.emplace(child, places.size());

  const std::vector<std::string> keys = keys_of_children(weaker, key);
  for (size_t i = 0; i < keys.size(); ++i) {
    const auto place = places.find(keys[i]);
    if (place == places.end()) stronger.children.push_back(weaker.children[i]);
    else merge_below(stronger.children[place->second], weaker.children[i], keys[i]);
  }
  sort_children(stronger);
}

void write_node(const SettingsTree& node, const std::string& indent, Origins origins, std::string& out) {
  out += indent + name_as_key(node.name);
  if (node.is_leaf()) {
    out += " = " + node.value();
    if (origins == Origins::kAsComments) out.append(kOriginMark).append(node.origin, 0, node.origin.find('\n'));
    out += '\n';
    return;
  }

  // Only an object may have quoted names.
  const bool bare = std::ranges::all_of(node.children, is_bare_name, &SettingsTree::name);
  for (const std::string& label : node.labels) out += " " + quoted_text(label);
  out += node.kind == TreeKind::kObject || (!bare && node.labels.empty()) ? " = {\n" : " {\n";
  for (const SettingsTree& child : node.children) write_node(child, indent + "  ", origins, out);
  out += indent + "}\n";
}

void collect_values(const SettingsTree& tree, const std::string& key, std::map<std::string, const SettingsTree*>& out) {
  if (tree.is_leaf() || (tree.children.empty() && !tree.labels.empty())) out.emplace(key, &tree);

  const std::vector<std::string> keys = keys_of_children(tree, key);
  for (size_t i = 0; i < keys.size(); ++i) collect_values(tree.children[i], keys[i], out);
}

}  // namespace

const SettingsTree* SettingsTree::find(std::string_view child) const {
  const auto found = std::ranges::find(children, child, &SettingsTree::name);
  return found == children.end() ? nullptr : &*found;
}

std::string SettingsTree::value() const {
  if (kind == Kind::kList) return "[" + join(values, ", ") + "]";
  return kind == Kind::kValue ? values.front() : "{}";
}

Result<SettingsTree> read_settings(const hcl::Source& source, std::string_view origin) {
  return TreeReader(source, origin).read();
}

void merge_settings(SettingsTree& stronger, const SettingsTree& weaker) { merge_below(stronger, weaker, ""); }

bool adds_up(std::string_view key) {
  return key == "extensions.use" || key == "ca.certificates" || key == "keys.trusted" || key == "keys.refused" ||
         key == "boot.blacklist" || key == "boot.signatures";
}

std::string write_settings(const SettingsTree& tree, Origins origins) {
  std::string out = "version = 1\n";
  for (const SettingsTree& block : tree.children) write_node(block, "", origins, out);
  return out;
}

std::map<std::string, const SettingsTree*> settings_by_key(const SettingsTree& tree) {
  std::map<std::string, const SettingsTree*> out;
  collect_values(tree, "", out);
  return out;
}

}  // namespace steppe::machine
