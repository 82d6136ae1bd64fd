#pragma once

#include <unistd.h>

#include <format>
#include <string>

#include "init/sys/kernel/cgroup.h"

namespace steppe::executor {

// The cgroup that a test's tasks run below. A task's cgroup is named by its id, and test programs that run at the same
// time use the same ids, so with a common parent one would kill the other's tasks.
class TestCgroup {
 public:
  TestCgroup() = default;
  TestCgroup(const TestCgroup&) = delete;
  TestCgroup& operator=(const TestCgroup&) = delete;
  ~TestCgroup() {
    if (const auto root = kernel::find_cgroup_root(); root.ok()) (void)root->cgroup.remove(name_);
  }

  const std::string& name() const { return name_; }

 private:
  std::string name_ = std::format("steppe-test-{}.slice", ::getpid());
};

}  // namespace steppe::executor
