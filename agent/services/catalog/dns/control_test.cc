#include "agent/services/catalog/dns/control.h"

#include <gtest/gtest.h>

#include "init/base/rng.h"
#include "init/sys/kernel/host_file.h"

namespace steppe::dns {
namespace {

TEST(DnsControl, VersionOneIsReadAndWrittenAlike) {
  const Settings settings{
      {"10.0.0.1", "fd00::1"}, {"172.26.64.1"}, {*kernel::IpPrefix::parse("172.26.64.0/20")}, 8500, true};
  const Record record{Record::Kind::kService,
                      Record::Origin::kApi,
                      false,
                      true,
                      80,
                      3,
                      "web",
                      "10.0.0.2",
                      "fd00::2",
                      "team",
                      "dc1",
                      "blue\n"};
  const std::string written = encode(settings) + encode(Verb::kBegin) + encode_set("id", {record}) + encode(Verb::kEnd);
  const std::string first = kernel::read_host_file("tests/data/dns-control-1").value();
  EXPECT_EQ(written, first);

  std::string_view rest = first;
  EXPECT_EQ(take_command(rest)->settings, settings);
  EXPECT_EQ(take_command(rest)->verb, Verb::kBegin);
  EXPECT_EQ(take_command(rest)->record, record);
  EXPECT_EQ(take_command(rest)->set_id, "id");
  EXPECT_EQ(take_command(rest)->verb, Verb::kEnd);
  EXPECT_EQ(take_command(rest).error().code(), Code::kUnavailable);
}

TEST(DnsControl, TheMarksOfATaskKeepTheirNumbers) {
  const std::string stored = kernel::read_host_file("tests/data/dns-control-1-tasks").value();
  std::string_view rest = stored;
  std::string written;
  for (bool Record::* mark : {&Record::node_local, &Record::asks_networks_in_turn, &Record::is_internal}) {
    const Record record = take_command(rest)->record;
    EXPECT_TRUE(record.*mark);
    written += encode_set(take_command(rest)->set_id, {record});
  }
  EXPECT_EQ(written, stored);
}

TEST(DnsControl, SettingsCarryAnEdgeNodesTopics) {
  Settings settings{.on_demand = true};
  settings.topics.insert(topic::service("Web"));
  settings.topics.insert(topic::node("rig one"));

  const std::string written = encode(settings);
  std::string_view rest = written;
  EXPECT_EQ(take_command(rest)->settings, settings);
}

TEST(DnsControl, AnyRecordArrivesWholeOrNotYet) {
  SeededRng rng(1);
  for (int round = 0; round < 500; ++round) {
    Record record{.port = static_cast<uint16_t>(rng.next())};
    for (std::string* text : {&record.name, &record.address, &record.space, &record.tags}) {
      for (uint64_t left = rng.below(40); left > 0; --left) *text += static_cast<char>(rng.next());
    }

    const std::string frames = encode_set("id", {record});
    std::string_view part = std::string_view(frames).substr(0, rng.below(frames.size()));
    const Result<Command> command = take_command(part);
    ASSERT_TRUE(command.ok() ? command->record == record : command.error().code() == Code::kUnavailable);
  }
}

}  // namespace
}  // namespace steppe::dns
