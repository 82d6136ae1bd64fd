#pragma once

#include <memory>
#include <stop_token>

#include "agent/endpoint/caller.h"
#include "init/io/stream.h"

// Carries a TCP connection over a streaming method. Each message has some of its bytes, and an empty one ends a direction.
namespace steppe::endpoint {

// A message of this size fits the first window of a channel between agents.
inline constexpr size_t kMaxCarriedBytes = 63 << 10;

// `stream` outlives the result. The peer's failure is the error of read().
std::unique_ptr<io::Stream> socket_over(Stream& stream);

struct Carried {
  uint64_t to_far = 0, to_near = 0;
  Result<> far_end;  // the error of reading there, unless the copying was stopped
};

struct CarryLimits {
  std::stop_token stop;
  Duration after_near_end = Duration::max();  // for a `near` that never closes only its sending half
};

// Copies both ways, each piece as soon as it arrives, until both directions have ended or one cannot be read. `carried`
// is up to date all the while.
io::Task<void> carry_bytes(io::Loop& loop, io::Stream& near, io::Stream& far, CarryLimits limits, Carried& carried);

}  // namespace steppe::endpoint
