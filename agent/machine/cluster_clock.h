#pragma once

#include <optional>

#include "agent/endpoint/caller.h"
#include "init/base/log.h"

// A machine that no time server answers follows the clock of its cluster's leader.
namespace steppe::machine_api {

struct LeaderReading {
  Duration ahead;  // of this machine's clock
  Duration round_trip;
  bool synchronized = false;  // by a time server or an operator
};
// Whether the clock is to be moved by `ahead`. A clock that has lost its battery is behind, never ahead, so one that nobody
// keeps sets others back by a minute at most. Pure.
bool follows(const LeaderReading& reading);

io::Task<void> follow_cluster_clock(io::Loop& loop, endpoint::Caller& servers, log::Logger logger, Duration period,
                                    std::stop_token stop);

}  // namespace steppe::machine_api
