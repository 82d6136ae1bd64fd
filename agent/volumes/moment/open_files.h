#pragma once

#include <cstdint>
#include <set>
#include <string>

// Finds the files that processes could write without a change event: those that they have open, or mapped as shared
// (proc(5)). The answer is exact only while the processes are frozen. The calls block.
namespace steppe::volumes {

struct OpenFiles {
  std::set<uint64_t> inodes = {};  // of any file system, since /proc/PID/maps and stat(2) may name different devices
  size_t descriptors = 0;
  bool complete = true;
};

// `process` is its directory in /proc. Gives up once `found` would count more than `max_descriptors`.
void add_open_files(const std::string& process, size_t max_descriptors, OpenFiles& found);

// Looks at each process whose cgroup's path contains one of the names. The answer is not complete if there are no names,
// or if one has no process.
OpenFiles open_files_in_cgroups(const std::set<std::string>& names, size_t max_descriptors,
                                const std::string& proc = "/proc");

}  // namespace steppe::volumes
