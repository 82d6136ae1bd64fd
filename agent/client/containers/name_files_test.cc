#include "agent/client/containers/name_files.h"

#include <gtest/gtest.h>

namespace steppe::client {
namespace {

TEST(NameFiles, ANamespaceGetsTheServersThatItCanReach) {
  DnsSettings host = parse_resolv_conf(
      "# made by hand\r\nnameserver 127.0.0.53\r\nnameserver\t10.0.0.1 # the router\r\nnameserver fd00::1\r\n"
      "domain old.example.org\r\nsearch  a.example.org b.example.org\r\noptions edns0");
  keep_reachable_servers(host, false);
  EXPECT_EQ(resolv_conf_text(host, {}), "nameserver 10.0.0.1\nsearch a.example.org b.example.org\noptions edns0\n");
  EXPECT_EQ(resolv_conf_text(host, {.servers = {"10.0.0.2"}, .searches = {"."}, .options = {"a\nb"}}),
            "nameserver 10.0.0.2\noptions a b\n");
}

TEST(NameFiles, ExtraHosts) {
  EXPECT_EQ(extra_hosts_text({"db:fd00::7", "host.docker.internal:host-gateway"}, "172.17.0.1"),
            "fd00::7\tdb\n172.17.0.1\thost.docker.internal\n");
}

}  // namespace
}  // namespace steppe::client
