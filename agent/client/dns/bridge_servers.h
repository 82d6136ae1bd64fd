#pragma once

#include <set>
#include <string>
#include <vector>

#include "init/io/stream.h"

namespace steppe::client {

// The inode of the socket in /proc/net/udp or udp6 that gets datagrams for port 53 of that IPv4 address. Empty: none.
std::string dns_socket_at(std::string_view socket_table, std::string_view address);

// Finds the name servers that the host itself runs on its bridges' addresses, such as dnsmasq. One that is bound to all
// addresses may ignore a bridge, so each socket is asked until it has answered once. Loop thread only.
class BridgeServers {
 public:
  BridgeServers(io::Loop& loop, io::Network& network) : loop_(loop), network_(network) {}

  // Those of the addresses that have one.
  io::Task<std::vector<std::string>> find(std::vector<std::string> addresses);

 private:
  io::Task<Result<>> probe(std::string address);

  io::Loop& loop_;
  io::Network& network_;
  std::set<std::pair<std::string, std::string>> answered_;  // address and inode
};

}  // namespace steppe::client
