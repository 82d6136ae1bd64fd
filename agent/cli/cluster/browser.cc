#include "agent/cli/cluster/browser.h"

#include <fcntl.h>
#include <spawn.h>
#include <unistd.h>

#include <array>

namespace steppe::cli {

void open_in_browser(const Environment& environment, std::string url) {
  if (!environment.contains("DISPLAY") && !environment.contains("WAYLAND_DISPLAY")) return;
  std::string program = "xdg-open";
  const std::array<char*, 3> arguments{program.data(), url.data(), nullptr};
  // A browser that kept our output open would hold up a pipeline.
  posix_spawn_file_actions_t files;
  posix_spawn_file_actions_init(&files);
  for (const int fd : {0, 1, 2}) posix_spawn_file_actions_addopen(&files, fd, "/dev/null", O_RDWR, 0);
  posix_spawnp(nullptr, program.c_str(), &files, nullptr, arguments.data(), environ);
  posix_spawn_file_actions_destroy(&files);
}

}  // namespace steppe::cli
