#pragma once

#include <cstddef>
#include <set>

namespace steppe::kernel {

// All processes that this one starts while the object lives, and all that those start, whatever their session or process group:
// orphans among them become children of this process (PR_SET_CHILD_SUBREAPER). They are found through /proc. One at a time.
class Descendants {
 public:
  Descendants();
  ~Descendants();
  Descendants(const Descendants&) = delete;
  Descendants& operator=(const Descendants&) = delete;

  // Returns how many took the signal, zombies included; 0 only counts them. Those of other users may refuse it.
  size_t signal(int number) const;
  // Reaps the children that have ended, but for `awaited`, whose status the caller wants.
  void reap(int awaited) const;

 private:
  std::set<int> earlier_;  // children that this process had before, as from a shell that executed it
};

}  // namespace steppe::kernel
