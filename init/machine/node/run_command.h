#pragma once

#include <string>
#include <vector>

namespace steppe::node {

// `steppe-node run [PROGRAM [ARGUMENT...]]`: becomes a program of the task root or of an extension, with the host's files
// and namespaces (init/sys/kernel/program_view.h). Without one, a shell. Returns only after an error, as a shell would.
int run_program_command(const std::vector<std::string>& words);

}  // namespace steppe::node
