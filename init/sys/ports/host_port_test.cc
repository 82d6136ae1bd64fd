#include "init/sys/ports/host_port.h"

#include <gtest/gtest.h>
#include <unistd.h>

#include <format>

#include "init/base/rng.h"
#include "init/sys/ports/probe_socket.h"

namespace steppe::kernel {
namespace {

constexpr IpAddress kLocal{4, {127, 0, 0, 1}};
constexpr std::string_view kTable =
    " 0: 0100007F:0016 00000000:0000 0A 0:0 0:0 0  0  0 1\n"
    " 1: 0100000A:0016 0200000A:9000 01 0:0 0:0 0  0  0 2\n"
    " 2: 00000000000000000000000000000000:0016 0:0000 0A 0:0 0:0 0  0  0 3\n"
    " 3: 0000000000000000FFFF00000100000A:0016 0:0000 0A 0:0 0:0 0  0  0 4\n"
    " 4: 00000000:0017 00000000:0000 0A 0:0 0:0 0  0  0 5\n";

std::string inodes_at(const HostPort& port) {
  std::string out;
  for (const PortListener& one : parse_listeners(kTable, Transport::kTcp, port)) out += std::to_string(one.inode);
  return out;
}

TEST(HostPort, ListenersAreThoseOfTheAddressOrOfAll) {
  EXPECT_EQ(inodes_at({kLocal, 22}), "13");
  EXPECT_EQ(inodes_at({{4, {10, 0, 0, 1}}, 22}), "34");
  EXPECT_EQ(inodes_at({{}, 22}), "134");
  EXPECT_EQ(inodes_at({{16, {0xfd}}, 23}), "");
}

TEST(HostPort, ADamagedTableYieldsOnlyWholeAddresses) {
  SeededRng rng(40);
  for (int round = 0; round < 3000; ++round) {
    std::string table(kTable);
    table.replace(rng.below(table.size()), rng.below(9), rng.below(3), " :0\n"[rng.below(4)]);
    for (const PortListener& one : parse_listeners(table, Transport::kTcp, {{}, 22})) {
      ASSERT_TRUE(one.bound.address.size == 4 || one.bound.address.size == 16) << table;
    }
  }
}

TEST(HostPort, ATakenPortIsRefusedAndItsOwnerNamed) {
  const ProbeSocket socket = ProbeSocket::open(kLocal).value();
  const HostPort port{kLocal, socket.port()};
  EXPECT_EQ(reserve_port(port, Transport::kUdp).error().code(), Code::kUnavailable);

  const std::vector<PortListener> found = find_listeners(port);
  ASSERT_FALSE(found.empty());
  EXPECT_TRUE(
      describe_listener(found.back()).ends_with(std::format("(pid {}) on UDP 127.0.0.1:{}", ::getpid(), port.port)));
}

}  // namespace
}  // namespace steppe::kernel
