#pragma once

#include <string>
#include <vector>

namespace steppe::drivers {

// An `allow_socket_reads` block: what some jobs may read through their Docker socket. Names may hold '*' and '?'.
struct SocketGrant {
  std::string space, job;               // of the jobs that read
  std::vector<std::string> namespaces;  // whose containers they see, beside their own namespace's
  bool logs = false;                    // of all those containers
};

}  // namespace steppe::drivers
