#pragma once

#include <map>
#include <set>
#include <string>
#include <utility>

#include "init/io/wait.h"

namespace steppe::server {

// When a duty must look at each row again, even if nothing changes. Pure.
class DueKeys {
 public:
  // Replaces the key's earlier time.
  void set(const std::string& key, MonoTime at) {
    erase(key);
    times_.emplace(key, at);
    queue_.emplace(at, key);
  }

  void erase(const std::string& key) {
    if (const auto old = times_.extract(key)) queue_.erase({old.mapped(), key});
  }

  std::set<std::string> take_due(MonoTime now) {
    std::set<std::string> due;
    while (next() <= now) erase(*due.insert(queue_.begin()->second).first);
    return due;
  }

  // Is never reached if there is no key.
  MonoTime next() const { return queue_.empty() ? io::Deadline().at : queue_.begin()->first; }

 private:
  std::map<std::string, MonoTime> times_;
  std::set<std::pair<MonoTime, std::string>> queue_;
};

}  // namespace steppe::server
