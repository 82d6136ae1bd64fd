#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "agent/services/proxy/sidecar_files.h"
#include "init/base/clock.h"

namespace steppe::proxy {

// Chooses among the healthy instances of one upstream: the one with the fewest connections for its weight, and equal ones
// in turn. One that has just failed comes last, as the catalogue learns of a failure only by a check. Pure.
class Balancer {
 public:
  struct Instance {
    std::string address;
    int64_t weight = 1;
    int64_t connections = 0;  // counted by the caller
    MonoTime avoided_until;
    uint64_t last_turn = 0;
  };
  using Choice = std::shared_ptr<Instance>;

  // Instances that stay keep their counts.
  void replace(const Routes::Upstream& upstream);
  // Null when there is none but `tried`.
  Choice choose(const std::vector<Choice>& tried, MonoTime now);
  size_t size() const { return instances_.size(); }

 private:
  std::vector<Choice> instances_;
  uint64_t turn_ = 0;
};

}  // namespace steppe::proxy
