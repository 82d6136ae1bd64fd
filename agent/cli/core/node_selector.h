#pragma once

#include <functional>
#include <string>
#include <vector>

#include "agent/cli/core/command.h"

namespace steppe::schema {
class NodeSelector;
}

// The flags that select nodes, as those of a rollout select machines.
namespace steppe::cli {

std::vector<Spec> with_selector_flags(std::vector<Spec> others);
// The error names a `-meta` without an equals sign, or an empty pattern.
Result<schema::NodeSelector> read_selector(const Flags& flags);
// Gives the flags again, or "all". `name_of` turns a node's id into its name.
std::string show_selector(const schema::NodeSelector& selector, const std::function<std::string(std::string)>& name_of);

}  // namespace steppe::cli
