#include "agent/compose/yaml_tree.h"

#include <yaml.h>

#include <algorithm>
#include <charconv>
#include <cmath>
#include <format>
#include <map>
#include <optional>
#include <set>

#include "init/base/text.h"

namespace steppe::compose {
namespace {

constexpr int kMaxYamlDepth = 40, kMaxTagDirectives = 100;
constexpr size_t kMaxTreeBytes = 36 << 20, kMaxKeyBytes = 1024, kMaxPathShown = 120;

class YamlEvent {
 public:
  YamlEvent() = default;
  YamlEvent(const YamlEvent&) = delete;
  ~YamlEvent() { yaml_event_delete(&event); }

  yaml_event_t event{};
};

std::string yaml_text(const yaml_char_t* text) { return text != nullptr ? reinterpret_cast<const char*>(text) : ""; }

// Docker's parser takes an unquoted number as one and prints it anew, so a container gets "1.1" for 1.10.
std::optional<std::string> as_number(std::string text) {
  if (text.empty() || !std::string_view("+-.0123456789").contains(text[0])) return std::nullopt;
  std::erase(text, '_');
  const bool negative = text.starts_with('-');
  std::string_view digits = std::string_view(text).substr(negative || text.starts_with('+') ? 1 : 0);
  const std::string_view all = digits;

  int base = digits.size() > 1 && digits[0] == '0' ? 8 : 10;
  if (const std::string prefix = lower(digits.substr(0, 2)); prefix == "0x" || prefix == "0o" || prefix == "0b") {
    base = prefix == "0x" ? 16 : prefix == "0o" ? 8 : 2;
    digits.remove_prefix(2);
  }
  uint64_t whole = 0;
  const auto read = std::from_chars(digits.data(), digits.data() + digits.size(), whole, base);
  if (read.ec == std::errc() && read.ptr == digits.data() + digits.size())
    return std::format("{}{}", negative && whole != 0 ? "-" : "", whole);

  double real = 0;
  if (all.starts_with('-') || all.find_first_not_of("0123456789.eE+-") != std::string_view::npos) return std::nullopt;
  const auto read_real = std::from_chars(all.data(), all.data() + all.size(), real);
  if (read_real.ec != std::errc() || read_real.ptr != all.data() + all.size()) return std::nullopt;

  char buffer[64];
  const bool is_plain = real == 0 || (real >= 1e-4 && real < 1e6);
  const auto end = std::to_chars(buffer, buffer + sizeof buffer, negative ? -real : real,
                                 is_plain ? std::chars_format::fixed : std::chars_format::scientific);
  return std::string(buffer, end.ptr);
}

void resolve_plain(Node& node) {
  const auto is = [&](std::initializer_list<std::string_view> words) {
    return std::ranges::contains(words, node.text);
  };
  if (is({"", "~", "null", "Null", "NULL"})) {
    node.kind = Node::Kind::kNull;
    node.text.clear();
  } else if (is({"True", "TRUE", "False", "FALSE"})) {
    node.text = lower(node.text);
  } else if (std::optional<std::string> number = as_number(node.text)) {
    node.text = *std::move(number);
    node.is_number = true;
  }
}

size_t weight_of(const Node& node, int& depth) {
  size_t out = sizeof(Node) + kMaxPathShown + node.key.size() + node.text.size() + node.written.size();
  for (const VariableUse& use : node.uses) out += sizeof(use) + use.name.size() + use.alternative.value_or("").size();
  int deepest = 0;
  for (const Node& item : node.items) {
    int below = 0;
    out += weight_of(item, below);
    deepest = std::max(deepest, below + 1);
  }
  depth = deepest;
  return out;
}

void name_paths(Node& node, const std::string& path) {
  node.path = path.substr(0, kMaxPathShown);
  for (Node& item : node.items)
    name_paths(item, node.is_list() ? path : path.empty() ? item.key : node.path + "." + item.key);
}

class YamlReader {
 public:
  YamlReader(const std::string& name, std::string_view text) : file_(std::make_shared<const std::string>(name)) {
    yaml_parser_initialize(&parser_);
    yaml_parser_set_input_string(&parser_, reinterpret_cast<const unsigned char*>(text.empty() ? "" : text.data()),
                                 text.size());
    text_ = text;
  }
  YamlReader(const YamlReader&) = delete;
  ~YamlReader() { yaml_parser_delete(&parser_); }

  Result<std::vector<Node>> documents() {
    std::vector<Node> out;
    while (true) {
      YamlEvent start;
      STEPPE_TRY_VOID(next(start));
      if (start.event.type == YAML_STREAM_END_EVENT) return out;
      if (start.event.type != YAML_DOCUMENT_START_EVENT) continue;

      STEPPE_TRY(Node root, next_node(0));
      name_paths(root, "");
      if (!root.is_null()) out.push_back(std::move(root));
    }
  }

 private:
  Result<> next(YamlEvent& into) {
    if (yaml_parser_parse(&parser_, &into.event) != 0) return {};

    const std::string problem = parser_.problem != nullptr ? parser_.problem : "it cannot be read";
    if (parser_.error == YAML_READER_ERROR) {
      const auto line = std::ranges::count(text_.substr(0, parser_.problem_offset), '\n') + 1;
      return {Code::kInvalid, std::format("{}:{}: {}: save the file as UTF-8", *file_, line, problem)};
    }
    const bool is_tab = problem.contains("cannot start any token") || problem.contains("tab");
    return {Code::kInvalid,
            std::format("{}:{}: this is not valid YAML: {}{}", *file_, parser_.problem_mark.line + 1, problem,
                        is_tab ? "; indent with spaces, and quote a value that begins with @, % or `" : "")};
  }

  Result<Node> next_node(int depth) {
    YamlEvent one;
    STEPPE_TRY_VOID(next(one));
    return node_of(one.event, depth);
  }

  Result<> spend(const Node& node, size_t bytes, int depth) {
    bytes_ += bytes;
    if (depth > kMaxYamlDepth)
      return node.error(std::format("the file is nested too deeply: it has more than {} levels", kMaxYamlDepth));
    if (bytes_ <= kMaxTreeBytes) return {};
    return node.error(std::format("the file is too large: with its aliases, more than {} MiB", kMaxTreeBytes >> 20));
  }

  Result<Node> copy_of(const Node& place, const Node& original, int depth) {
    int below = 0;
    const size_t weight = weight_of(original, below);
    STEPPE_TRY_VOID(spend(place, weight, depth + below));
    return original;
  }

  Result<Node> node_of(const yaml_event_t& event, int depth) {
    Node out{.line = static_cast<uint32_t>(event.start_mark.line + 1), .file = file_};
    if (event.type == YAML_ALIAS_EVENT) {
      const std::string name = yaml_text(event.data.alias.anchor);
      const auto found = anchors_.find(name);
      if (found == anchors_.end()) return out.error(std::format("no anchor &{} comes before this alias", name));
      return copy_of(out, found->second, depth);
    }

    std::string anchor, tag;
    STEPPE_TRY_VOID(spend(out, sizeof(Node) + kMaxPathShown, depth));
    if (event.type == YAML_SCALAR_EVENT) {
      anchor = yaml_text(event.data.scalar.anchor);
      tag = yaml_text(event.data.scalar.tag);
      out.kind = Node::Kind::kScalar;
      out.text.assign(reinterpret_cast<const char*>(event.data.scalar.value), event.data.scalar.length);
      if (event.data.scalar.style == YAML_PLAIN_SCALAR_STYLE && !tag.ends_with(":str")) resolve_plain(out);
      if (out.text.contains('\0')) return out.error("a value cannot have a NUL character");
    } else if (event.type == YAML_SEQUENCE_START_EVENT) {
      anchor = yaml_text(event.data.sequence_start.anchor);
      tag = yaml_text(event.data.sequence_start.tag);
      STEPPE_TRY_VOID(read_list(out, depth));
    } else if (event.type == YAML_MAPPING_START_EVENT) {
      anchor = yaml_text(event.data.mapping_start.anchor);
      tag = yaml_text(event.data.mapping_start.tag);
      STEPPE_TRY_VOID(read_map(out, depth));
    } else {
      return out.error("a value is missing");
    }

    STEPPE_TRY_VOID(spend(out, tag.size(), depth));
    if (tag == "!reset") out.merging = Node::Merging::kReset;
    else if (tag == "!override") out.merging = Node::Merging::kOverride;
    else if (tag.starts_with('!') && tag != "!")
      return out.error("the only tags are !reset and !override: quote a value that begins with !");
    if (!anchor.empty()) {
      STEPPE_TRY(anchors_[anchor], copy_of(out, out, 0));
    }
    return out;
  }

  Result<> read_list(Node& out, int depth) {
    out.kind = Node::Kind::kList;
    while (true) {
      YamlEvent one;
      STEPPE_TRY_VOID(next(one));
      if (one.event.type == YAML_SEQUENCE_END_EVENT) return {};
      STEPPE_TRY(Node item, node_of(one.event, depth + 1));
      out.items.push_back(std::move(item));
    }
  }

  Result<> read_map(Node& out, int depth) {
    out.kind = Node::Kind::kMap;
    std::vector<Node> merged;
    std::map<std::string, uint32_t> lines;
    while (true) {
      YamlEvent one;
      STEPPE_TRY_VOID(next(one));
      if (one.event.type == YAML_MAPPING_END_EVENT) break;

      STEPPE_TRY(const Node key, node_of(one.event, depth + 1));
      STEPPE_TRY(Node value, next_node(depth + 1));
      if (!key.is_scalar() || key.text.size() > kMaxKeyBytes) return key.error("a key must be a short text");
      if (key.text == "<<") {
        if (value.is_list()) std::ranges::move(value.items, std::back_inserter(merged));
        else merged.push_back(std::move(value));
        continue;
      }

      if (const auto [at, is_new] = lines.emplace(key.text, key.line); !is_new)
        return key.error(std::format("the key \"{}\" is also on line {}: remove one", key.text, at->second));
      value.key = key.text;
      value.line = key.line;
      out.items.push_back(std::move(value));
    }

    // The map's own keys win, and then the earlier of those that are merged.
    for (Node& source : merged) {
      if (!source.is_map()) return source.error("<< takes a mapping, or a list of mappings");
      for (Node& item : source.items) {
        if (lines.emplace(item.key, item.line).second) out.items.push_back(std::move(item));
      }
    }
    return {};
  }

  yaml_parser_t parser_{};
  const std::shared_ptr<const std::string> file_;
  std::string_view text_;
  std::map<std::string, Node> anchors_;
  size_t bytes_ = 0;
};

}  // namespace

const Node* Node::find(std::string_view name) const {
  const auto found = is_map() ? std::ranges::find(items, name, &Node::key) : items.end();
  return found == items.end() ? nullptr : &*found;
}

Node* Node::find(std::string_view name) { return const_cast<Node*>(std::as_const(*this).find(name)); }

std::string Node::text_at(std::string_view name) const {
  const Node* found = find(name);
  return found == nullptr ? "" : found->text;
}

Node& Node::set(std::string name, Node value) {
  Node* old = find(name);
  value.key = std::move(name);
  return old != nullptr ? *old = std::move(value) : items.emplace_back(std::move(value));
}

void Node::erase(std::string_view name) {
  std::erase_if(items, [&](const Node& item) { return item.key == name; });
}

Node Node::derive(Kind other) const {
  return {.kind = other, .merging = merging, .line = line, .file = file, .path = path, .key = key};
}

Node Node::scalar(std::string value) const {
  return {.kind = Kind::kScalar,
          .is_private = is_private,
          .line = line,
          .file = file,
          .path = path,
          .key = key,
          .text = std::move(value)};
}

std::string Node::say(std::string_view what) const {
  return std::format("{}:{}: {}{}{}", file ? *file : "", line, path, path.empty() ? "" : ": ", what);
}

Result<> CopyBudget::spend(const Node& at, const Node& copied) {
  int depth = 0;
  return spend(at, weight_of(copied, depth));
}

Result<> CopyBudget::spend(const Node& at, size_t bytes) {
  bytes_ += bytes;
  if (bytes_ <= kMaxTreeBytes) return {};
  return at.error(
      std::format("the project is too large, with all that it repeats: more than {} MiB", kMaxTreeBytes >> 20));
}

Result<std::vector<Node>> parse_yaml(const std::string& file_name, std::string_view text) {
  // libyaml compares each of these directives with all before it.
  int directives = 0;
  for (const std::string_view word : {"%TAG ", "%TAG\t"}) {
    for (size_t at = text.find(word); at != std::string_view::npos; at = text.find(word, at + 1)) ++directives;
  }
  if (directives > kMaxTagDirectives) return {Code::kInvalid, file_name + ": it has too many %TAG directives"};

  return YamlReader(file_name, text).documents();
}

}  // namespace steppe::compose
