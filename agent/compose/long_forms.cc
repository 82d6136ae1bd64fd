#include "agent/compose/long_forms.h"

#include <algorithm>
#include <filesystem>
#include <format>
#include <map>

#include "agent/compose/merging.h"
#include "init/base/text.h"

namespace steppe::compose {
namespace {

using Kind = Node::Kind;

constexpr uint64_t kMaxPortsInRange = 1024;
constexpr size_t kMaxItemBytes = 2048;

bool is_among(std::string_view word, std::initializer_list<std::string_view> words) {
  return std::ranges::contains(words, word);
}

Node map_of(const Node& place, std::initializer_list<std::pair<const char*, std::string_view>> entries) {
  Node out = place.derive(Kind::kMap);
  for (const auto& [key, value] : entries) {
    if (!value.empty()) out.set(key, place.scalar(std::string(value)));
  }
  return out;
}

void scalar_to_list(Node* node) {
  if (node == nullptr || !node->is_scalar()) return;
  Node list = node->derive(Kind::kList);
  list.items.push_back(std::move(*node));
  list.items[0].merging = Node::Merging::kMerge;
  *node = std::move(list);
}

// ["A=1", "B"] becomes {A: 1, B: null}.
Result<> pairs_to_map(Node* node) {
  if (node == nullptr || !node->is_list()) return {};
  Node map = node->derive(Kind::kMap);
  std::map<std::string, size_t> places;
  for (const Node& item : node->items) {
    if (!item.is_scalar()) return item.error("write an item of this list as NAME=value, in quotes if it has \": \"");

    const size_t equals = item.text.find('=');
    Node value = equals == std::string::npos ? item.derive(Kind::kNull) : item.scalar(item.text.substr(equals + 1));
    value.key = item.text.substr(0, equals);
    for (VariableUse use : item.uses) {
      if (use.at <= value.key.size()) break;  // A variable gives the name, and perhaps a part of the value.
      use.at -= value.key.size() + 1;
      value.uses.push_back(std::move(use));
    }

    const auto [place, is_new] = places.emplace(value.key, map.items.size());
    (is_new ? map.items.emplace_back() : map.items[place->second]) = std::move(value);
  }
  *node = std::move(map);
  return {};
}

// Replaces each item of a list by those that `lengthen` adds for it.
template <class Lengthen>
Result<> lengthen_items(Node* node, Lengthen lengthen) {
  if (node == nullptr || node->is_null()) return {};
  if (!node->is_list()) return node->error("this must be a list: begin each item with \"- \"");

  std::vector<Node> out;
  for (Node& item : node->items) {
    if (item.text.size() + item.written.size() > kMaxItemBytes) return item.error("an item of this list is too long");
    if (!item.is_scalar() && !item.is_map()) return item.error("an item of this list is empty, or is itself a list");
    STEPPE_TRY_VOID(lengthen(item, out));
  }
  node->items = std::move(out);
  return {};
}

struct PortRange {
  uint64_t first = 0, count = 0;
};

Result<PortRange> port_range(const Node& place, std::string_view text) {
  const std::vector<std::string_view> ends = split(text, '-');
  const uint64_t first = parse_uint(ends.front()).value_or(UINT64_MAX), last = parse_uint(ends.back()).value_or(0);
  if (ends.size() > 2 || first > last || last > 65535)
    return place.error(std::format("\"{}\" is no port: write HOST_PORT:CONTAINER_PORT, as in \"8080:80\"", text));
  return PortRange{first, last - first + 1};
}

// [[ADDRESS:]HOST:]CONTAINER[/PROTOCOL], where both ports may be ranges.
Result<> lengthen_port(Node& item, std::vector<Node>& out) {
  if (item.is_map()) {
    out.push_back(std::move(item));
    return {};
  }

  std::string_view rest = item.text;
  const size_t slash = std::min(rest.find('/'), rest.size());
  const std::string protocol = lower(rest.substr(std::min(slash + 1, rest.size())));
  rest = rest.substr(0, slash);
  const auto take_last = [&] {
    const size_t colon = rest.rfind(':');
    const std::string_view last = rest.substr(colon + 1);
    rest = rest.substr(0, colon == std::string_view::npos ? 0 : colon);
    return last;
  };
  const std::string_view target = take_last(), published = take_last();
  if (rest.starts_with('[') && rest.ends_with(']')) rest = rest.substr(1, rest.size() - 2);

  STEPPE_TRY(const PortRange inside, port_range(item, target));
  STEPPE_TRY(const PortRange outside, published.empty() ? PortRange() : port_range(item, published));
  if (inside.count > 1 && outside.count != 0 && outside.count != inside.count)
    return item.error("the two ranges must have the same number of ports");
  if (inside.count > kMaxPortsInRange || out.size() > 4 * kMaxPortsInRange)
    return item.error(std::format("a range can have {} ports: use network_mode: host", kMaxPortsInRange));

  for (uint64_t i = 0; i < inside.count; ++i) {
    const std::string host = outside.count == inside.count ? std::to_string(outside.first + i) : std::string(published);
    out.push_back(map_of(item, {{"target", std::to_string(inside.first + i)},
                                {"published", host},
                                {"host_ip", rest},
                                {"protocol", protocol}}));
  }
  return {};
}

// [SOURCE:]TARGET[:OPTIONS]
Result<Node> long_volume(const Node& item) {
  const std::vector<std::string_view> parts = split(item.text, ':');
  if (parts.size() > 1 && parts[0].size() == 1 && parts[0] != "." && parts[0] != "/" && parts[0] != "~" &&
      (parts[1].starts_with('\\') || (parts.size() > 2 && parts[2].starts_with('/'))))
    return item.error("this is a path of Windows: write one below the project's folder, such as ./data");
  if (parts.size() > 3 || std::ranges::contains(parts, ""))
    return item.error(std::format("\"{}\" is not SOURCE:TARGET or SOURCE:TARGET:ro; is a variable unset?", item.text));
  if (parts.size() == 1) return map_of(item, {{"type", "volume"}, {"target", parts[0]}});

  const bool is_bind = std::string_view("./~").contains(parts[0][0]);
  Node out = map_of(item, {{"type", is_bind ? "bind" : "volume"}, {"source", parts[0]}, {"target", parts[1]}});
  for (const std::string_view option : split(parts.size() == 3 ? parts[2] : "rw", ',')) {
    if (option == "ro") out.set("read_only", item.scalar("true"));
    else if (option == "nocopy") out.set("volume", map_of(item, {{"nocopy", "true"}}));
    else if (option.ends_with("shared") || option.ends_with("slave"))
      out.set("bind", map_of(item, {{"propagation", option}}));
    else if (!is_among(option, {"rw", "z", "Z", "private", "rprivate", "cached", "delegated", "consistent"}))
      return item.error(std::format("\"{}\" is no option of a mount: write ro or rw", option));
  }
  return out;
}

Result<> lengthen_volume(Node& item, const PathBase& base, std::vector<Node>& out) {
  if (item.is_scalar()) {
    STEPPE_TRY(item, long_volume(item));
  }
  if (Node* target = item.find("target"); target != nullptr && target->text.starts_with('/'))
    target->text = base.resolve(target->text);
  if (Node* source = item.find("source"); source != nullptr && item.text_at("type") == "bind") {
    const bool is_local = !source->text.starts_with('/');
    const std::string mark = PathBase{"/", "~"}.resolve(source->text);
    source->text = base.resolve(source->text);
    if (is_local) item.set(std::string(kLocalMark), item.scalar(mark.starts_with('~') ? mark : "true"));
  }
  out.push_back(std::move(item));
  return {};
}

// SOURCE[:TARGET][:PERMISSIONS]
Result<> lengthen_device(Node& item, std::vector<Node>& out) {
  std::vector<std::string_view> parts = split(item.text, ':');
  if (parts.size() == 2 && !parts[1].starts_with('/')) parts.insert(parts.begin() + 1, parts[0]);
  if (parts.size() == 1) parts.push_back(parts.front());
  parts.resize(3);
  out.push_back(item.is_map() ? item
                              : map_of(item, {{"source", parts[0]}, {"target", parts[1]}, {"permissions", parts[2]}}));
  return {};
}

// A list of names becomes a map of empty maps.
Result<> names_to_map(Node* node) {
  STEPPE_TRY_VOID(pairs_to_map(node));
  if (node == nullptr || !node->is_map()) return {};
  for (Node& item : node->items) {
    if (item.is_null()) item.kind = Kind::kMap;
  }
  return {};
}

// {NAME: ADDRESS} and NAME=ADDRESS become NAME:ADDRESS.
void lengthen_hosts(Node* node) {
  if (node == nullptr || (!node->is_map() && !node->is_list())) return;
  Node out = node->derive(Kind::kList);
  for (Node& item : node->items) {
    const std::string name = node->is_map() ? item.key + ":" : "";
    scalar_to_list(&item);
    for (const Node& one : item.items) {
      std::string text = name + one.text;
      std::ranges::replace(text, '=', ':');
      std::erase_if(text, [](char c) { return c == '[' || c == ']'; });
      out.items.push_back(one.scalar(text));
    }
  }
  *node = std::move(out);
}

Result<> lengthen_build(Node* build, const PathBase& base) {
  if (build == nullptr || build->is_null()) return {};
  if (build->is_scalar()) *build = map_of(*build, {{"context", build->text}});
  for (const char* key : {"args", "labels", "additional_contexts", "ssh"})
    STEPPE_TRY_VOID(pairs_to_map(build->find(key)));
  lengthen_hosts(build->find("extra_hosts"));

  const auto resolve = [&](Node& path) {
    if (!path.text.contains(':')) path.text = base.resolve(path.text);
  };
  if (Node* context = build->find("context")) resolve(*context);
  if (Node* more = build->find("additional_contexts")) std::ranges::for_each(more->items, resolve);
  return {};
}

}  // namespace

std::string PathBase::resolve(std::string_view path) const {
  const bool is_at_home = path == "~" || path.starts_with("~/");
  const std::filesystem::path whole = is_at_home ? std::filesystem::path(home + "/" + std::string(path.substr(1)))
                                                 : std::filesystem::path(directory) / path;
  std::string out = whole.lexically_normal().string();
  while (out.size() > 1 && out.ends_with('/')) out.pop_back();
  while (out.starts_with("//")) out.erase(0, 1);
  return out;
}

Result<> lengthen_service(Node& service, const PathBase& base) {
  if (service.is_null()) service.kind = Kind::kMap;
  if (!service.is_map()) return service.error("a service must be a mapping, with keys such as image");

  for (const char* key : {"environment", "labels", "sysctls"}) STEPPE_TRY_VOID(pairs_to_map(service.find(key)));
  for (const char* key : {"depends_on", "networks"}) STEPPE_TRY_VOID(names_to_map(service.find(key)));
  for (const char* key : {"dns", "dns_search", "tmpfs", "env_file", "label_file"}) scalar_to_list(service.find(key));
  lengthen_hosts(service.find("extra_hosts"));
  STEPPE_TRY_VOID(lengthen_build(service.find("build"), base));

  STEPPE_TRY_VOID(lengthen_items(service.find("ports"), lengthen_port));
  STEPPE_TRY_VOID(lengthen_items(service.find("devices"), lengthen_device));
  STEPPE_TRY_VOID(lengthen_items(service.find("volumes"),
                                 [&](Node& item, std::vector<Node>& out) { return lengthen_volume(item, base, out); }));
  for (const char* key : {"secrets", "configs"}) {
    STEPPE_TRY_VOID(lengthen_items(service.find(key), [](Node& item, std::vector<Node>& out) {
      out.push_back(item.is_map() ? item : map_of(item, {{"source", item.text}}));
      return Result<>();
    }));
  }
  for (const char* key : {"env_file", "label_file"}) {
    STEPPE_TRY_VOID(lengthen_items(service.find(key), [&](Node& item, std::vector<Node>& out) {
      Node& entry = out.emplace_back(item.is_map() ? item : map_of(item, {{"path", item.text}}));
      entry.set("path", item.scalar(base.resolve(entry.text_at("path"))));
      return Result<>();
    }));
  }

  for (Node& entry : service.items) {
    if (entry.is_list()) keep_each_once(entry);
  }
  return {};
}

}  // namespace steppe::compose
