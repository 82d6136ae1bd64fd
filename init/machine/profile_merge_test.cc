#include "init/machine/profile_merge.h"

#include <gtest/gtest.h>

#include "init/sys/kernel/host_file.h"

namespace steppe::machine {
namespace {

MachineConfig below_profile(const std::string& own, const std::string& profile,
                            const std::vector<Setting>& arguments = {}) {
  hcl::Diagnostics faults;
  const std::vector<Fragment> fragments{
      fragment_of(Origin::kApplied, "own", Trust::kSigned, "version = 1\n" + own, faults),
      fragment_of(Origin::kKernelArguments, arguments, faults)};
  Merged merged = merge(fragments, faults);
  EXPECT_EQ(faults.text(), "");

  const Result<> added = add_profile(own_settings(fragments, merged), profile, merged.config);
  EXPECT_TRUE(added.ok()) << added.error().message();
  return merged.config;
}

TEST(ProfileMerge, TheMachinesOwnValueWinsKeyByKey) {
  const MachineConfig config = below_profile(R"(kernel { sysctl = { "vm.a" = 1, "vm.c" = null } })",
                                             R"(kernel { sysctl = { "vm.a" = 2, "vm.b" = 3, "vm.c" = 4 } })");
  EXPECT_EQ(config.kernel.sysctl, (TextMap{{"vm/a", "1"}, {"vm/b", "3"}}));
}

TEST(ProfileMerge, ExtensionsAddUpAndOtherListsDoNot) {
  const MachineConfig config = below_profile("extensions { use = [\"a\"] }\ntime { servers = [\"a\"] }",
                                             "extensions { use = [\"b\", \"a\"] }\ntime { servers = [\"b\"] }");
  EXPECT_EQ(config.extensions, (std::vector<std::string>{"a", "b"}));
  EXPECT_EQ(config.time.servers, std::vector<std::string>{"a"});
}

TEST(ProfileMerge, KeepsAnAddressFromKernelArguments) {
  const std::vector<Setting> arguments{{"ip", "eth0:10.0.0.7/24:10.0.0.1"}};
  const MachineConfig config = below_profile("", R"(network { dns = ["10.0.0.2"] })", arguments);
  EXPECT_TRUE(config.network.links == below_profile("", "", arguments).network.links);
  EXPECT_EQ(config.network.dns.size(), 1U);
}

TEST(ProfileMerge, ExposesNeitherAnApiNorAFile) {
  const MachineConfig config =
      below_profile(R"(file "/etc/steppe/a" { content = "mine" })",
                    "agent { log_level = \"warn\" }\nfile \"/etc/steppe/a\" {\ncontent = \"\"\nsecret = false\n}");
  EXPECT_TRUE(config.agent.contains("bind_addr = \"127.0.0.1\""));
  EXPECT_TRUE(config.files.at("/etc/steppe/a").secret);
}

TEST(ProfileMerge, RefusesAnIdentity) {
  MachineConfig config;
  const Result<> added = add_profile("version = 1\n", R"(identity { hostname = "other" })", config);
  ASSERT_FALSE(added.ok());
  EXPECT_EQ(added.error().message(), "a profile cannot set \"identity\"");
}

TEST(ProfileMerge, WritingKeepsEverySettingOfTheExampleAndItsOrigin) {
  const std::string example = kernel::read_host_file("init/machine/example.hcl", Bytes::mib(1)).value();
  const std::string written =
      write_settings(read_settings({"example", example}, "the ESP").value(), Origins::kAsComments);
  EXPECT_EQ(write_settings(read_settings({"written", written}, "").value(), Origins::kAsComments), written);

  // An agent block is compared as text.
  hcl::Diagnostics faults;
  EXPECT_EQ(changed_sections(read_machine_config("a", example, faults), read_machine_config("b", written, faults)),
            std::set{Section::kAgent});
  EXPECT_EQ(faults.text(), "");
}

}  // namespace
}  // namespace steppe::machine
