#include "init/sys/kernel/descendants.h"

#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <csignal>
#include <filesystem>
#include <map>
#include <string>
#include <vector>

#include "init/base/text.h"
#include "init/sys/kernel/host_file.h"

namespace steppe::kernel {
namespace {

std::map<int, std::vector<int>> children_by_parent() {
  std::map<int, std::vector<int>> out;
  std::error_code failed;
  for (std::filesystem::directory_iterator at("/proc", failed), end; !failed && at != end; at.increment(failed)) {
    const auto pid = parse_uint(at->path().filename().string());
    if (!pid.ok()) continue;
    // "PID (NAME) STATE PARENT ...", where the name may hold any character.
    const std::string stat = read_host_file(at->path().string() + "/stat").value_or("");
    const auto fields = split(std::string_view(stat).substr(stat.rfind(')') + 1), ' ');
    if (fields.size() < 3) continue;
    out[static_cast<int>(parse_uint(fields[2]).value_or(0))].push_back(static_cast<int>(*pid));
  }
  return out;
}

}  // namespace

Descendants::Descendants() {
  (void)prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0);
  const std::vector<int> children = children_by_parent()[getpid()];
  earlier_.insert(children.begin(), children.end());
}

Descendants::~Descendants() { (void)prctl(PR_SET_CHILD_SUBREAPER, 0, 0, 0, 0); }

size_t Descendants::signal(int number) const {
  std::map<int, std::vector<int>> children = children_by_parent();
  std::vector<int> found = std::move(children[getpid()]);
  std::erase_if(found, [this](int pid) { return earlier_.contains(pid); });
  for (size_t i = 0; i < found.size(); ++i) {
    const auto below = children.extract(found[i]);
    if (below) found.insert(found.end(), below.mapped().begin(), below.mapped().end());
  }
  return static_cast<size_t>(std::ranges::count_if(found, [number](int pid) { return kill(pid, number) == 0; }));
}

void Descendants::reap(int awaited) const {
  while (true) {
    siginfo_t ended{};
    if (waitid(P_ALL, 0, &ended, WEXITED | WNOHANG | WNOWAIT) != 0 || ended.si_pid == 0 || ended.si_pid == awaited)
      return;
    (void)waitpid(ended.si_pid, nullptr, WNOHANG);
  }
}

}  // namespace steppe::kernel
