#pragma once

#include <string>

#include "agent/client/services/check_machine.h"
#include "agent/client/services/service_specs.h"
#include "agent/lib/resolver/resolver.h"
#include "drivers/api/driver.h"
#include "init/base/rng.h"
#include "init/io/stream.h"

// One run of a check. Whatever the target does costs the check its timeout and a bounded amount of memory.
namespace steppe::client {

inline constexpr size_t kLongestCheckOutput = 4096;

struct ProbeResult {
  CheckStatus status = CheckStatus::kCritical;
  std::string output;
  int code = 0;  // HTTP's
  uint16_t observed_bytes = 0;  // the start of `output` that is the agent's. The task wrote the rest
  bool refused = false;  // nothing listens on the check's port
};

struct Prober {
  io::Loop& loop;
  io::Network& network;
  Rng& rng;
  resolver::CatalogLookup catalog = {};
};

// http, tcp and grpc. HTTP passes below 400 and warns at 429; redirects are not followed.
io::Task<ProbeResult> probe_network(Prober with, const CheckSpec& spec, io::Deadline deadline);
// Exit code 0 passes and 1 warns.
io::Task<ProbeResult> probe_script(io::Loop& loop, drivers::ExecSession& session, io::Deadline deadline);

// grpc.health.v1.Health/Check on a connected stream. Returns the ServingStatus; 1 is SERVING.
io::Task<Result<int>> ask_grpc_health(io::Stream& stream, const CheckSpec& spec, io::Deadline deadline);

}  // namespace steppe::client
