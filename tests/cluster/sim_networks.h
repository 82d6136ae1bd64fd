#pragma once

#include <memory>

#include "agent/client/containers/node_networks.h"
#include "init/base/rng.h"
#include "init/io/stream.h"

// What a simulated client has in place of the kernel's networks.
namespace steppe::cluster {

// Every group has its network at once.
std::unique_ptr<client::NodeNetworks> make_group_networks();
// For checks: every connection is accepted, after up to a second. Both references outlive it.
std::unique_ptr<io::Network> make_answering_network(io::Loop& loop, Rng& rng);

}  // namespace steppe::cluster
