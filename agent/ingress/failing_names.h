#pragma once

#include <map>
#include <set>
#include <string>

#include "agent/ingress/route_table.h"
#include "init/base/clock.h"

namespace steppe::ingress {

// At each reload Caddy forgets its pauses, and orders again for every name that has no certificate. Let's Encrypt
// allows five failures a name and hour. So a name that the authority has refused is left out of a file that changes
// for another job's sake. It returns after kPause, when its own job changes, or when Caddy starts again. Pure.
class FailingNames {
 public:
  static constexpr Duration kPause = std::chrono::minutes(15);
  // A name that returns still has its old failure, while its new order is under way.
  static constexpr Duration kTimeToOrder = std::chrono::seconds(30);

  // `table` has all sites, and its rows have their probes. `run` differs after each start of Caddy.
  std::set<std::string> withhold(const RouteTable& table, const std::string& run, MonoTime now);
  // Whether withhold() would let a name return.
  bool is_due(MonoTime now) const;

 private:
  struct Name {
    uint64_t job_modify_index = 0;
    bool is_withheld = false;
    MonoTime until;  // it stays as it is
  };

  std::map<std::string, Name> names_;
  std::string sites_, run_;
};

}  // namespace steppe::ingress
