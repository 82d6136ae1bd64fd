#include <fcntl.h>
#include <gtest/gtest.h>
#include <stdlib.h>

#include <chrono>
#include <filesystem>
#include <fstream>

#include "init/base/text.h"
#include "init/io/epoll_loop.h"
#include "init/io/posix_child.h"
#include "init/io/scope.h"
#include "init/machine/node/agent_command.h"
#include "init/machine/node/console.h"
#include "init/machine/node/console_line.h"
#include "init/machine/node/remote_documents.h"
#include "init/machine/node/time_command.h"
#include "init/sys/kernel/beneath.h"

namespace steppe::node {
namespace {

using Kind = ConsoleLine::Kind;

TEST(ConsoleLine, TakesAnAddress) {
  Result<ConsoleLine> read = read_console_line("  address 192.0.2.5/24 gateway 192.0.2.1 dns 192.0.2.2 dns 2001:db8::1  device eth0 ");
  ASSERT_TRUE(read.ok()) << read.error().message();
  EXPECT_EQ(read->kind, Kind::kAddress);
  EXPECT_FALSE(read->link.dhcp);
  EXPECT_EQ(read->link.match.name, "eth0");
  EXPECT_EQ(read->link.addresses.at(0).text(), "192.0.2.5/24");
  EXPECT_EQ(read->link.routes.at(0).gateway.text(), "192.0.2.1");
  EXPECT_EQ(read->link.routes.at(0).destination.length, 0);
  EXPECT_EQ(read->dns.size(), 2u);
  EXPECT_EQ(read_console_line("address fd00::7/64 gateway fd00::1")->link.routes.at(0).gateway.text(), "fd00::1");
  EXPECT_EQ(read_console_line("address 192.0.2.5/24")->link.match.name, "");
  EXPECT_EQ(read_console_line("help")->kind, Kind::kHelp);
  EXPECT_EQ(read_console_line("show\r")->kind, Kind::kShow);
  EXPECT_EQ(read_console_line(" \t")->kind, Kind::kNothing);
}

TEST(ConsoleLine, SaysWhatItExpected) {
  const std::pair<std::string, const char*> rows[] = {
      {"address", "expected: address"},
      {"address 192.0.2.5", "expected: address"},
      {"address 192.0.2.5/33", "expected: address"},
      {"address 192.0.2.5/0", "expected: address"},
      {"address 192.0.2.5/24 gateway", "wants a value"},
      {"address 192.0.2.5/24 gateway nowhere", "is no address"},
      {"address 192.0.2.5/24 gateway fd00::1", "other kind"},
      {"address 192.0.2.5/24 gateway 192.0.2.1 gateway 192.0.2.2", "one gateway"},
      {"address 192.0.2.5/24 device ../../x", "no device's name"},
      {"address 192.0.2.5/24 device abcdefghijklmnop", "no device's name"},
      {"address 192.0.2.5/24 colour red", "\"colour\" is not known"},
      {"reboot now", "\"reboot\" is not known"},
      {"help me", "\"help\" is not known"},
      {"\x1b[2J", "\"?[2J\" is not known"},
      {std::string(kMaxConsoleLine + 1, 'x'), "256 bytes"},
      {"address 192.0.2.5/24 dns 1.1.1.1 dns 1.1.1.1 dns 1.1.1.1 dns 1.1.1.1 dns 1.1.1.1 dns 1.1.1.1 dns 1.1.1.1 dns 1.1.1.1 dns 1.1.1.1", "too many"},
  };
  for (const auto& [line, says] : rows) {
    Result<ConsoleLine> read = read_console_line(line);
    ASSERT_FALSE(read.ok()) << line;
    EXPECT_NE(read.error().message().find(says), std::string::npos) << line << ": " << read.error().message();
    EXPECT_EQ(read.error().code() == Code::kNotFound, !line.starts_with("address")) << "noise: " << line;
  }
}

TEST(ConsoleLine, AnAddressIsForWhatCarriesIt) {
  const network::Status status{{{"eth0", false, {}}, {"eth1", true, {}, "bond0"}, {"bond0", true, {}}}, {}};
  EXPECT_EQ(device_for(status, ""), "bond0") << "a member has no address of its own";
  EXPECT_EQ(device_for(status, "eth1"), "bond0");
  EXPECT_EQ(device_for(status, "eth0"), "eth0");
  EXPECT_EQ(device_for(status, "eth7"), "");
  EXPECT_EQ(device_for({{{"eth0", false, {}}}, {}}, ""), "eth0");
  EXPECT_EQ(device_for({}, ""), "");
}

TEST(ConsoleLine, AnAddressCountsBeforeTheConfiguration) {
  network::Settings settings;
  settings.links.resize(2);
  settings.links[0].match.name = "eth0";
  settings.links[1].name = "bond0";
  settings.links[1].bond = network::Bond{.members = {{"eth1", ""}}};
  const ConsoleLine card = *read_console_line("address 192.0.2.5/24 dns 192.0.2.2 device eth0"), bond = *read_console_line("address 192.0.2.5/24 device bond0");
  network::Settings with = with_typed(settings, card);
  ASSERT_EQ(with.links.size(), 3u);
  EXPECT_EQ(with.links[0], card.link);
  EXPECT_EQ(with.dns, card.dns);
  with = with_typed(settings, bond);
  ASSERT_EQ(with.links.size(), 2u);
  EXPECT_EQ(with.links[0].name, "bond0");
  EXPECT_EQ(with.links[0].bond, settings.links[1].bond) << "it stays one";
  EXPECT_EQ(with.links[0].addresses, bond.link.addresses);

  EXPECT_TRUE(with.uplinks.empty());
  settings.uplinks = {"bond0"};
  EXPECT_EQ(with_typed(settings, bond).uplinks, settings.uplinks);
  EXPECT_EQ(with_typed(settings, card).uplinks, (std::vector<std::string>{"eth0", "bond0"}));
}

machine::RemoteSource source(const char* url, size_t link, bool may_be_absent = false) {
  machine::RemoteSource out;
  out.url = url;
  out.link = link;
  out.may_be_absent = may_be_absent;
  return out;
}

TEST(RemoteDocuments, AsksUntilItKnows) {
  using Answer = RemoteDocuments::Answer;
  RemoteDocuments documents({source("https://a/mac-1", 0), source("https://a/mac-2", 0), source("https://b?secret", 1), source("", 2, true)});
  EXPECT_EQ(documents.pending(), (std::vector<size_t>{0, 1, 2, 3}));
  EXPECT_EQ(documents.faults(), (std::vector<std::string>{"https://a/mac-2: not asked yet", "https://b: not asked yet", ": not asked yet"}));
  documents.answered(0, Answer::kAbsent, "404");
  documents.answered(1, Answer::kFound, "version = 1");
  documents.answered(2, Answer::kNotNow, "connect: refused");
  documents.answered(3, Answer::kAbsent, "404");
  EXPECT_EQ(documents.pending(), std::vector<size_t>{2}) << "who does not answer is asked again";
  EXPECT_EQ(documents.faults(), std::vector<std::string>{"https://b: connect: refused"}) << "one address of the machine is enough, and a cloud need not say anything";
  documents.answered(2, Answer::kRefused, "certificate has expired");
  EXPECT_TRUE(documents.pending().empty());
  ASSERT_EQ(documents.found().size(), 1u);
  EXPECT_EQ(documents.found()[0].text, "version = 1");
  documents.ask_again();
  EXPECT_EQ(documents.pending(), (std::vector<size_t>{0, 1, 2, 3}));
  documents.answered(1, Answer::kNotNow, "connect: refused");
  EXPECT_EQ(documents.found()[0].text, "version = 1") << "until there is another one";
  documents.answered(1, Answer::kFound, "version = 1 # mended");
  EXPECT_EQ(documents.found()[0].text, "version = 1 # mended");
  RemoteDocuments none({source("https://a/mac-1", 0), source("https://a/mac-2", 0)});
  none.answered(0, Answer::kRefused, "certificate");
  none.answered(1, Answer::kAbsent, "404");
  EXPECT_EQ(none.faults(), std::vector<std::string>{"https://a/mac-1: certificate"}) << "what says more";
}

io::Task<void> ask_who_is_late(io::EpollLoop& loop, std::string program, Fetched& fetched) {
  const auto processes = io::make_posix_processes(loop);
  const io::Deadline soon = io::Deadline::in(loop, std::chrono::milliseconds(1));
  fetched = co_await fetch_document(loop, *processes, std::move(program), source("https://a/mac-1", 0), {}, soon);
}

TEST(RemoteDocuments, AQuestionEndsWithTheTimeForAll) {
  char directory[] = "/tmp/steppe-node-XXXXXX";
  const std::string program = std::string(::mkdtemp(directory)) + "/late";
  std::ofstream(program) << "#!/bin/sh\nexec /bin/sleep 30\n";
  std::filesystem::permissions(program, std::filesystem::perms::owner_all);
  auto loop = io::EpollLoop::create(1);
  Fetched fetched;
  io::start_root(**loop, ask_who_is_late(**loop, program, fetched), [&] { (*loop)->stop(); });
  (*loop)->run();
  std::filesystem::remove_all(directory);
  EXPECT_EQ(fetched.answer, RemoteDocuments::Answer::kNotNow) << "and not what it says in the end";
}

TEST(Time, HostsOfItsServers) {
  using Hosts = std::vector<std::string>;
  EXPECT_EQ(time_hosts("server 10.0.0.1\nserver pool.ntp.org\n"), (Hosts{"10.0.0.1", "pool.ntp.org"}));
  EXPECT_EQ(time_hosts("server ntp.lan:124\nserver [fd00::1]:123\nserver fd00::2\n"), (Hosts{"ntp.lan:124", "[fd00::1]:123", "fd00::2"}));
  EXPECT_EQ(time_hosts(std::string_view("server 10.0.0.1\0 -x\n", 20)), Hosts());
  EXPECT_EQ(time_hosts("listen on *\nserver\nserver a b\nserver -run\nserver \"x\"\nconstraints from \"https://x\"\n\n"), Hosts());
  std::string many;
  for (int i = 0; i < 40; ++i) many += "server 10.0.0.1\n";
  EXPECT_EQ(time_hosts(many).size(), 16u);
}

TEST(AgentCommand, TakesWhatTheConfigurationMayAdd) {
  EXPECT_EQ(read_environment("SSL_CERT_FILE=/x\nHTTPS_PROXY=http://p:1\n"), (std::vector<std::string>{"SSL_CERT_FILE=/x", "HTTPS_PROXY=http://p:1"}));
  EXPECT_EQ(read_environment("LD_PRELOAD=/x\nPATH=/evil\nSSL_CERT_FILE\n\n=\n"), std::vector<std::string>());
  EXPECT_EQ(read_environment(""), std::vector<std::string>());
}

}  // namespace
}  // namespace steppe::node
