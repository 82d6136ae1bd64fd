#pragma once

#include <string>

namespace steppe::reference {

// Markdown: every key of the agent's configuration, with its type and default.
std::string configuration_tables();

// Markdown: every HTTP route, with the capabilities that allow it and the agent that answers it.
std::string route_table();

}  // namespace steppe::reference
