#include "agent/cli/core/node_selector.h"

#include <format>

#include "agent/cli/core/show.h"
#include "agent/schema/fleets.pb.h"
#include "init/base/text.h"

namespace steppe::cli {

std::vector<Spec> with_selector_flags(std::vector<Spec> others) {
  others.insert(others.end(),
                {{"node", kList, "only this node, by its name or ID; * stands for any text; may be repeated"},
                 {"node-pool", kList, "only the nodes of this pool"},
                 {"node-class", kList, "only the nodes of this class"},
                 {"datacenter", kList, "only the nodes of this datacenter"},
                 {"meta", kList, "only the nodes with this KEY=VALUE"},
                 {"hardware", kList, "only the machines of this hardware class or PCI device"}});
  return others;
}

Result<schema::NodeSelector> read_selector(const Flags& flags) {
  schema::NodeSelector selector;
  for (const auto& [name, patterns] : {std::pair("node", selector.mutable_nodes()),
                                       {"node-pool", selector.mutable_node_pools()},
                                       {"node-class", selector.mutable_node_classes()},
                                       {"datacenter", selector.mutable_datacenters()},
                                       {"hardware", selector.mutable_hardware()}}) {
    for (std::string& pattern : flags.list(name)) {
      if (pattern.empty()) return Error(Code::kInvalid, std::format("-{}: expected a name or a pattern", name));
      patterns->Add(std::move(pattern));
    }
  }

  for (const std::string& pair : flags.list("meta")) {
    const size_t equals = pair.find('=');
    if (equals == 0 || equals == std::string::npos)
      return Error(Code::kInvalid, std::format("-meta: expected KEY=VALUE, and got \"{}\"", pair));
    if (!selector.mutable_meta()->insert({pair.substr(0, equals), pair.substr(equals + 1)}).second)
      return Error(Code::kInvalid, std::format("-meta: a node has one value of {}", pair.substr(0, equals)));
  }
  return selector;
}

std::string show_selector(const schema::NodeSelector& selector,
                          const std::function<std::string(std::string)>& name_of) {
  std::vector<std::string> flags;
  const auto add = [&](std::string_view name, const auto& patterns) {
    for (const std::string& pattern : patterns) flags.push_back(std::format("-{} {}", name, pattern));
  };
  for (const std::string& node : selector.nodes()) flags.push_back("-node " + name_of(node));
  add("node-pool", selector.node_pools());
  add("node-class", selector.node_classes());
  add("datacenter", selector.datacenters());
  add("hardware", selector.hardware());
  for (const auto& [key, pattern] : sorted(selector.meta())) flags.push_back(std::format("-meta {}={}", key, pattern));
  return flags.empty() ? "all" : join(flags, " ");
}

}  // namespace steppe::cli
