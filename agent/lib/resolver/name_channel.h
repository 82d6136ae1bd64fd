#pragma once

#include <string>

#include "agent/lib/resolver/resolver.h"
#include "init/io/child.h"
#include "init/io/scope.h"
#include "init/sys/kernel/fd.h"

// How a child process that fetches an artifact or an image asks the agent for a name of the catalogue. It needs no
// listener, so it works wherever the agent's DNS is turned off or its port is taken. A question is a packet with the name,
// and its answer one with "=" and the address.
namespace steppe::resolver {

// The agent's end. Loop thread only.
class NameChannel {
 public:
  NameChannel(io::Loop& loop, CatalogLookup lookup) : loop_(loop), lookup_(std::move(lookup)), serving_(loop) {}

  // Gives the child its end. Does nothing without a lookup.
  Result<> offer_to(io::SpawnOptions& options);
  // Answers the child until it has ended, or until the deadline.
  io::Task<Result<io::ExitStatus>> serve_and_wait(io::Child& child, io::Deadline deadline);

 private:
  io::Task<void> serve(std::stop_token stop);

  io::Loop& loop_;
  CatalogLookup lookup_;
  kernel::Fd ours_, theirs_;
  io::Scope serving_;
};

// The child's end: what the catalogue has for `host`, or `host` itself. Blocks.
Result<std::string> ask_agent(const std::string& host);

}  // namespace steppe::resolver
