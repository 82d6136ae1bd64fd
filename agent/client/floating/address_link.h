#pragma once

#include <stop_token>
#include <string>
#include <vector>

#include "agent/client/floating/local_networks.h"
#include "init/io/loop.h"
#include "init/io/task.h"

// The packet sockets of one floating address on one link. Loop thread only.
namespace steppe::floating {

struct AddressLink {
  // Blocks.
  static Result<AddressLink> open(const kernel::IpAddress& address);

  // Returns what other hosts have sent since the last call.
  std::vector<Heard> receive() const;
  Result<> probe() const;
  Result<> announce() const;
  Result<> claim(Claim claim) const;

  kernel::IpAddress address;
  LocalNetwork network;
  std::vector<Card> other_cards;  // of this host
  kernel::Fd claims, neighbours;
};

// Returns the card that answers for the address, or "". Takes 0.6 s.
io::Task<Result<std::string>> find_user(io::Loop& loop, kernel::IpAddress address, std::stop_token stop);

// Opens the socket for relay_connections(). Do so before the address is announced.
Result<kernel::Fd> open_relay(const AddressLink& link);
// Sends the TCP segments of connections that began before open_relay() on to `to`, which answers the visitor directly.
// `link` outlives the task.
io::Task<void> relay_connections(io::Loop& loop, const AddressLink& link, kernel::Fd relay, Card to,
                                 std::stop_token stop);

}  // namespace steppe::floating
