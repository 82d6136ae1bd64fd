#include "drivers/devices/cdi_spec.h"

#include <yaml.h>

#include <algorithm>
#include <format>
#include <optional>

#include "drivers/devices/sysfs.h"
#include "init/base/text.h"
#include "init/sys/kernel/host_file.h"

namespace steppe::devices {
namespace {

// A YAML document, of which JSON is a subset. A node of the wrong kind reads as empty.
class YamlDocument {
 public:
  using Node = const yaml_node_t*;

  YamlDocument() = default;
  YamlDocument(const YamlDocument&) = delete;
  ~YamlDocument() {
    if (loaded_) yaml_document_delete(&document_);
  }

  Result<Node> load(std::string_view text) {
    yaml_parser_t parser;
    if (yaml_parser_initialize(&parser) == 0) return {Code::kExhausted, "out of memory"};
    const std::string owned(text);
    yaml_parser_set_input_string(&parser, reinterpret_cast<const unsigned char*>(owned.c_str()), owned.size());
    loaded_ = yaml_parser_load(&parser, &document_) != 0;
    const std::string problem = std::format("line {}: {}", parser.problem_mark.line + 1,
                                            parser.problem == nullptr ? "cannot be read" : parser.problem);
    yaml_parser_delete(&parser);
    if (!loaded_) return {Code::kInvalid, problem};
    return Node(yaml_document_get_root_node(&document_));
  }

  static std::string text(Node node) {
    if (node == nullptr || node->type != YAML_SCALAR_NODE) return "";
    return {reinterpret_cast<const char*>(node->data.scalar.value), node->data.scalar.length};
  }

  Node member(Node node, std::string_view key) {
    if (node == nullptr || node->type != YAML_MAPPING_NODE) return nullptr;
    for (const auto* pair = node->data.mapping.pairs.start; pair != node->data.mapping.pairs.top; ++pair) {
      if (text(yaml_document_get_node(&document_, pair->key)) == key)
        return yaml_document_get_node(&document_, pair->value);
    }
    return nullptr;
  }

  std::vector<Node> items(Node parent, std::string_view key) {
    std::vector<Node> out;
    const Node node = member(parent, key);
    if (node == nullptr || node->type != YAML_SEQUENCE_NODE) return out;
    for (const auto* item = node->data.sequence.items.start; item != node->data.sequence.items.top; ++item) {
      if (++visited_ > kMostItems) break;
      out.push_back(yaml_document_get_node(&document_, *item));
    }
    return out;
  }
  // Aliases let a small file have many items.
  bool too_large() const { return visited_ > kMostItems; }

 private:
  static constexpr size_t kMostItems = 20'000;
  yaml_document_t document_ = {};
  bool loaded_ = false;
  size_t visited_ = 0;
};

Result<CdiEdits> read_edits(YamlDocument& yaml, YamlDocument::Node parent) {
  const YamlDocument::Node edits = yaml.member(parent, "containerEdits");
  const auto field = [&](YamlDocument::Node node, const char* key) {
    return YamlDocument::text(yaml.member(node, key));
  };
  CdiEdits out;
  for (const auto* entry : yaml.items(edits, "env")) {
    out.env.push_back(YamlDocument::text(entry));
    if (!out.env.back().contains('=')) return {Code::kInvalid, "env: expected KEY=value"};
  }
  for (const auto* node : yaml.items(edits, "deviceNodes")) {
    const std::string path = field(node, "path"), host = field(node, "hostPath"), access = field(node, "permissions");
    if (!path.starts_with("/dev/")) return {Code::kInvalid, "deviceNodes: path must be below /dev"};
    out.nodes.push_back({host.empty() ? path : host, path, access.empty() || access.contains('r'),
                         access.empty() || access.contains('w')});
  }
  for (const auto* node : yaml.items(edits, "mounts")) {
    CdiEdits::Mount mount{field(node, "hostPath"), field(node, "containerPath")};
    const std::string type = field(node, "type");
    if (!type.empty() && type != "bind") out.unsupported.push_back("a mount of type " + printable(type));
    else if (!mount.host_path.starts_with('/') || !mount.task_path.starts_with('/'))
      return {Code::kInvalid, "mounts: hostPath and containerPath must be absolute"};
    for (const auto* option : yaml.items(node, "options")) mount.read_only |= YamlDocument::text(option) == "ro";
    out.mounts.push_back(std::move(mount));
  }
  // additionalGids needs nothing: a task's device nodes are open to all of its users.
  for (const char* key : {"hooks", "netDevices"}) {
    if (!yaml.items(edits, key).empty()) out.unsupported.emplace_back(key);
  }
  if (yaml.member(edits, "intelRdt") != nullptr) out.unsupported.emplace_back("intelRdt");
  return out;
}

Result<CdiSpec> read_spec_file(const std::string& path) {
  STEPPE_TRY(const std::string text, kernel::read_host_file(path, Bytes::mib(1)));
  return CdiSpec::parse(text).wrap(path);
}

}  // namespace

void CdiEdits::add(const CdiEdits& more) {
  env.insert(env.end(), more.env.begin(), more.env.end());
  nodes.insert(nodes.end(), more.nodes.begin(), more.nodes.end());
  mounts.insert(mounts.end(), more.mounts.begin(), more.mounts.end());
  unsupported.insert(unsupported.end(), more.unsupported.begin(), more.unsupported.end());
}

Result<CdiSpec> CdiSpec::parse(std::string_view text) {
  // libyaml takes quadratic time in the depth of brackets.
  constexpr int kDeepest = 64;
  int depth = 0;
  for (const char c : text) {
    depth = c == '[' || c == '{' ? depth + 1 : c == ']' || c == '}' ? std::max(depth - 1, 0) : depth;
    if (depth > kDeepest) return {Code::kInvalid, "it is nested too deeply"};
  }
  YamlDocument yaml;
  STEPPE_TRY(const YamlDocument::Node root, yaml.load(text));
  CdiSpec spec{.kind = YamlDocument::text(yaml.member(root, "kind"))};
  if (!spec.kind.contains('/')) return {Code::kInvalid, "kind: expected VENDOR/CLASS"};
  STEPPE_TRY(spec.common, read_edits(yaml, root));
  for (const auto* device : yaml.items(root, "devices")) {
    const std::string name = YamlDocument::text(yaml.member(device, "name"));
    if (name.empty()) return {Code::kInvalid, "devices: one has no name"};
    STEPPE_TRY(spec.devices[name], read_edits(yaml, device).wrap("device " + printable(name)));
  }
  if (yaml.too_large()) return {Code::kInvalid, "it has too many items"};
  return spec;
}

Result<CdiEdits> find_cdi_device(const std::vector<std::string>& directories, std::string_view name) {
  const std::string kind(name.substr(0, name.find('='))), device(name.substr(name.find('=') + 1));
  std::optional<CdiEdits> found;
  std::string unread;
  for (const std::string& directory : directories) {
    for (const std::string& file : names_in(directory)) {
      if (!file.ends_with(".json") && !file.ends_with(".yaml")) continue;
      const Result<CdiSpec> spec = read_spec_file(std::format("{}/{}", directory, file));
      if (!spec.ok()) unread += "; " + spec.error().message();
      if (!spec.ok() || spec->kind != kind || !spec->devices.contains(device)) continue;
      found.emplace(spec->common).add(spec->devices.at(device));
    }
  }
  if (!found) return {Code::kNotFound, std::format("no CDI file in {} has it{}", join(directories, " or "), unread)};
  if (found->unsupported.empty()) return *std::move(found);
  return {Code::kUnsupported,
          std::format("its CDI file asks for {}, which is not supported", found->unsupported.front())};
}

}  // namespace steppe::devices
