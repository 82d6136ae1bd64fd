#pragma once

#include <cstdint>

#include "agent/tls/service_mesh.h"
#include "init/io/scope.h"

namespace steppe::proxy {

struct RelayCounts {
  uint64_t& to_link;
  uint64_t& to_plain;
};

// Copies in both directions until both have ended. The end of one is passed on, and the other goes on. Any error ends both,
// as does a stop of `connection`. Returns how the direction from the link has ended.
io::Task<Result<>> relay(io::Loop& loop, io::Stream& plain, tls::MeshLink& link, RelayCounts counts,
                         io::Scope& connection);

// Copies until one of the two ends. An error is that of reading.
enum class CopyEnd : uint8_t { kSourceEnded, kWriteFailed };
io::Task<Result<CopyEnd>> copy_stream(io::Loop& loop, io::Stream& from, io::Stream& to, uint64_t& count,
                                      io::Deadline deadline);

}  // namespace steppe::proxy
