#include "init/machine/node/run_command.h"

#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <cstring>

#include "init/sys/kernel/program_view.h"

namespace steppe::node {

int run_program_command(const std::vector<std::string>& words) {
  const std::optional<kernel::ProgramSources> sources = kernel::machine_programs();
  const Result<> entered =
      sources ? kernel::enter_program_view(*sources) : Error(Code::kUnsupported, "this is no machine");
  if (!entered.ok()) {
    std::fprintf(stderr, "steppe-node: run: %s\n", entered.error().message().c_str());
    return 126;
  }

  std::vector<std::string> command = words;
  if (command.empty()) command.emplace_back(::access("/usr/bin/bash", X_OK) == 0 ? "bash" : "sh");
  std::vector<char*> argv(command.size() + 1);
  for (size_t i = 0; i < command.size(); ++i) argv[i] = command[i].data();

  ::setenv("PATH", "/usr/bin", 1);
  ::execvp(argv[0], argv.data());
  std::fprintf(stderr, "%s: %s\n", argv[0], std::strerror(errno));
  return 127;
}

}  // namespace steppe::node
