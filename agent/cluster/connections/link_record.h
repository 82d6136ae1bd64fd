#pragma once

#include <memory>
#include <optional>
#include <string>

#include "agent/cluster/connections/idle_timeout.h"
#include "init/base/clock.h"
#include "init/io/stream.h"

namespace steppe::connections {

inline constexpr const char* kByRpcPort = "rpc port";
inline constexpr const char* kByApiPort = "api port";
inline constexpr const char* kByProxy = "proxy";

// Describes a client's connections to its servers since the agent started.
struct LinkRecord {
  uint64_t bytes_sent = 0, bytes_received = 0;  // They include TLS, but not the headers of TCP and IP.
  uint64_t connections = 0;
  std::string way;  // of the last one
  std::string last_error;
  std::optional<int64_t> server_epoch_ns;  // is the last server's wall clock minus this host's monotonic one
  Pauses pauses;  // of the newest connection
  IdleTimeout idle_timeout;  // of an edge node

  // Is positive if this host's clock is ahead of the last server's, and zero if no server has told its time.
  Duration clock_offset(const Clock& clock) const;
  bool clock_is_wrong(const Clock& clock) const;
};

enum class Metering : uint8_t { kBytes, kBytesAndPauses };
// Counts the stream's traffic in `record`. That and `clock` outlive all reads and writes.
std::unique_ptr<io::Stream> metered(std::unique_ptr<io::Stream> below, const Clock& clock, LinkRecord& record,
                                    Metering metering);

}  // namespace steppe::connections
