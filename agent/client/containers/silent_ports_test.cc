#include "agent/client/containers/silent_ports.h"

#include <gmock/gmock.h>

namespace steppe::client {
namespace {

using testing::HasSubstr;

kernel::PortListener listener_at(const char* address, uint16_t port,
                                 kernel::Transport transport = kernel::Transport::kTcp) {
  return {transport, {kernel::IpAddress::parse(address).value(), port}};
}

std::optional<SilentPort> look_at_8080(const std::vector<kernel::PortListener>& listeners,
                                       const std::vector<uint16_t>& exposed = {}) {
  const std::vector<MappedPort> all{{"http", 8080, false}, {"metrics", 9100, true}};
  return why_silent(all[0], all, listeners, exposed);
}

TEST(SilentPorts, AnyListenerThatOthersReachWillDo) {
  EXPECT_FALSE(look_at_8080({listener_at("::", 8080)}));
  EXPECT_FALSE(look_at_8080({listener_at("127.0.0.1", 8080), listener_at("0.0.0.0", 8080, kernel::Transport::kUdp)}));
  EXPECT_THAT(look_at_8080({listener_at("127.0.0.1", 8080)}).value_or(SilentPort()).message,
              HasSubstr("listens only on 127.0.0.1"));
}

TEST(SilentPorts, SuggestsAPortOnlyIfThereIsOneCandidate) {
  const auto likely = [](const std::optional<SilentPort>& port) { return port.value_or(SilentPort()).likely_to; };
  EXPECT_EQ(likely(look_at_8080({listener_at("::", 80), listener_at("::", 9100), listener_at("::1", 81)})), 80);
  EXPECT_EQ(likely(look_at_8080({listener_at("::", 22), listener_at("::", 80)}, {80})), 80);
  EXPECT_EQ(likely(look_at_8080({listener_at("::", 22), listener_at("::", 80)})), 0);
  EXPECT_EQ(likely(look_at_8080({}, {80, 8080})), 80);
}

TEST(SilentPorts, AProgramWithoutOtherListenersMayStillBeStarting) {
  EXPECT_FALSE(look_at_8080({listener_at("::", 9100)}, {80}).value_or(SilentPort()).listens_elsewhere);
  EXPECT_TRUE(look_at_8080({listener_at("::", 80)}).value_or(SilentPort()).listens_elsewhere);
}

}  // namespace
}  // namespace steppe::client
