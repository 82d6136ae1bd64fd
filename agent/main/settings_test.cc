#include "agent/main/settings.h"

#include <gtest/gtest.h>
#include <stdlib.h>

#include <algorithm>
#include <filesystem>
#include <fstream>

#include "agent/config/load.h"
#include "agent/main/own_ports.h"

namespace steppe::agent {
namespace {

class SettingsTest : public testing::Test {
 protected:
  SettingsTest() {
    char name[] = "/tmp/steppe-settings-XXXXXX";
    directory_ = mkdtemp(name);
  }
  ~SettingsTest() override { std::filesystem::remove_all(directory_); }

  Result<Settings> read(const std::string& text) {
    std::ofstream(directory_ + "/a.hcl") << text;
    return read_settings({"-dev", "-config", directory_ + "/a.hcl"}, {});
  }

  std::string directory_;
};

TEST_F(SettingsTest, WhereOthersReachTheApi) {
  struct Case {
    const char* text;
    const char* address;
    uint16_t port;
  };
  for (const auto& [text, address, port] : {Case{"", "", 4646}, Case{"ports { http = 5000 }", "", 5000}, Case{"advertise { http = \"10.0.0.5\" }", "10.0.0.5", 4646},
                                            Case{"advertise { http = \"10.0.0.5:80\" }", "10.0.0.5", 80}, Case{"advertise { http = \"nomad.example.com\" }", "nomad.example.com", 4646},
                                            Case{"advertise { http = \"fd00::5\" }", "fd00::5", 4646}, Case{"advertise { http = \"[fd00::5]:80\" }", "fd00::5", 80}}) {
    const Settings settings = read(text).value();
    EXPECT_EQ(settings.advertise_address, address) << text;
    EXPECT_EQ(settings.advertise_http_port, port) << text;
  }
  EXPECT_FALSE(read("advertise { http = \"10.0.0.5:http\" }").ok());
  EXPECT_EQ(authority("10.0.0.5", 80), "10.0.0.5:80");
  EXPECT_EQ(authority("fd00::5", 80), "[fd00::5]:80");
}

TEST_F(SettingsTest, TemplatesNameThisMachine) {
  const std::string loopback = "{{ GetAllInterfaces | include \\\"network\\\" \\\"127.0.0.0/8\\\" | attr \\\"{}\\\" }}";
  const auto of = [&](std::string attribute) { return std::string(loopback).replace(loopback.find("{}"), 2, attribute); };
  const Settings settings = read("bind_addr = \"" + of("address") + "\"\nadvertise { http = \"" + of("address") + ":80\" }\nclient { network_interface = \"" + of("name") + "\" }").value();
  EXPECT_EQ(settings.bind_address, "127.0.0.1");
  EXPECT_EQ(settings.advertise_address, "127.0.0.1");
  EXPECT_EQ(settings.advertise_http_port, 80);
  EXPECT_EQ(settings.node.network_interface, "lo");
  const auto refused = read("bind_addr = \"{{ GetNoInterfaces }}\"");
  ASSERT_FALSE(refused.ok());
  EXPECT_TRUE(refused.error().message().starts_with("bind_addr: {{ GetNoInterfaces }}: ")) << refused.error().message();
}

TEST_F(SettingsTest, WhatCheckRefusesDoesNotStart) {
  for (const char* text : {"bind_addr = \"eth0\"", "advertise { http = \"10.0.0.5:99999\" }", "client { artifact { http_max_size = \"100 gigs\" } }", "plugin \"exec\" { config { task_root = \"here\" } }"}) {
    config::AgentConfig config;
    const Result<> loaded = config::load({{"a.hcl", text}}, &config, nullptr);
    const auto refused = read(text);
    ASSERT_FALSE(refused.ok()) << text;
    // What can be said of a value alone comes with its place; the rest once all is read.
    if (loaded.ok()) EXPECT_EQ(refused.error().message(), config::check(config, true).error().message());
    else EXPECT_TRUE(refused.error().message().contains("Unsuitable value")) << refused.error().message();
  }
  const auto not_here = read("bind_addr = \"{{ GetInterfaceIP \\\"nowhere9\\\" }}\"");
  ASSERT_FALSE(not_here.ok());
  EXPECT_EQ(not_here.error().message(), "bind_addr: {{ GetInterfaceIP \"nowhere9\" }}: no interface of this machine has such an address");
  EXPECT_TRUE(read("plugin \"raw_exec\" { config { enabled = false } }").value().raw_exec_plugin.enabled) << "with -dev";
}

TEST_F(SettingsTest, SeveralAddressesOfTheApi) {
  const Settings settings = read("addresses { http = \"localhost  10.0.0.5 [::1] 127.0.0.1\" }").value();
  EXPECT_EQ(settings.bind_address, "10.0.0.5");
  EXPECT_EQ(settings.more_bind_addresses, (std::vector<std::string>{"127.0.0.1", "::1"}));
  EXPECT_FALSE(read("bind_addr = \"127.0.0.1 127.0.0.2\"").ok());
}

TEST_F(SettingsTest, AnUnguardedApiIsOnLoopbackUnlessTheFileAsks) {
  const auto server_with = [&](const std::string& text) {
    std::ofstream(directory_ + "/a.hcl") << text;
    return read_settings({"-server", "-data-dir", directory_, "-config", directory_ + "/a.hcl"}, {}).value();
  };

  const Settings silent = server_with("");
  EXPECT_EQ(silent.bind_address, "127.0.0.1");
  EXPECT_EQ(silent.join.rpc_bind, "0.0.0.0");
  EXPECT_TRUE(exposure_of(silent).contains("port 4647")) << exposure_of(silent);

  for (const char* text : {"bind_addr = \"0.0.0.0\"", "addresses { http = \"0.0.0.0\" }", "advertise { http = \"10.0.0.5\" }", "acl { enabled = false }"})
    EXPECT_TRUE(exposure_of(server_with(text)).contains("port 4646")) << text;
  EXPECT_EQ(server_with("acl { enabled = true }").bind_address, "0.0.0.0");
  EXPECT_EQ(exposure_of(server_with("bind_addr = \"127.0.0.1\"")), "");
}

TEST_F(SettingsTest, DevHasBothRolesWhateverAFileSays) {
  const Settings settings = read("client { enabled = false }\nserver { enabled = false }").value();
  EXPECT_TRUE(settings.client && settings.server);
}

TEST_F(SettingsTest, ByWhichNamesTheApiIsAsked) {
  const Settings settings = read("name = \"node1.example.com\"\nhttp_api_host_names = [\"nomad.example.com\"]\nadvertise { http = \"n1.example.com:80\" }").value();
  for (const char* name : {"node1.example.com", "nomad.example.com", "n1.example.com"}) EXPECT_TRUE(std::ranges::contains(settings.host_names, name)) << name;
  EXPECT_EQ(settings.connections_per_address, 100u);
  EXPECT_EQ(read("limits { http_max_conns_per_client = 0 }").value().connections_per_address, 0u);
  EXPECT_TRUE(settings.ignored.empty());
}

TEST_F(SettingsTest, TheAgentsPortsAreReservedUnlessAllowed) {
  const std::string acls = "acl { enabled = true }\n";
  const auto allowing = [&](const std::string& ports) {
    return read(acls + "client {\noptions = { \"port.allowlist\" = \"" + ports + "\" }\n}");
  };

  EXPECT_EQ(read("ports { http = 5000 }").value().agent_ports, "4647,4648,4650,5000");
  EXPECT_FALSE(read("").value().network.coverable_ports);
  EXPECT_EQ(read(acls).value().agent_ports, "4646,4647,4648,4650,8500,8600");
  EXPECT_EQ(read(acls + "service_catalog { mode = \"consul\" }").value().agent_ports, "4646,4647,4648,4650");

  EXPECT_EQ(allowing("4011,4650-8500").value().agent_ports, "4646,4647,4648,8600");
  EXPECT_EQ(allowing("22").value().network.coverable_ports, std::vector<uint32_t>{22});
  EXPECT_TRUE(allowing("ssh").error().message().contains("port.allowlist \"ssh\": expected ports"));
}

}  // namespace
}  // namespace steppe::agent
