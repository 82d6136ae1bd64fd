#include "init/machine/document_edits.h"

#include <gtest/gtest.h>

#include <format>

namespace steppe::machine {
namespace {

MachineConfig parsed(const std::string& text) {
  const Result<MachineConfig> config = validate_machine_config("test", text, nullptr);
  EXPECT_TRUE(config.ok()) << config.error().message() << "\n" << text;
  return config.value_or(MachineConfig());
}

TEST(DocumentEdits, a_secret_is_hidden_and_restored_however_it_is_written) {
  for (const char* start : {"", "\xef\xbb\xbf"}) {
    for (const char* content :
         {"\"sesame\"\n", "<<E\nsesame\nE\n", "<<-E\r\n  sesame $${x}\r\n  E\r\n", "(\"sesame\") # why\n"}) {
      const std::string text = std::format(
          "{}version = 1\nfile \"/etc/steppe/key\" {{\ncontent = {}}}\n"
          "file \"/etc/steppe/open\" {{\ncontent = \"plain\"\nsecret = false\n}}\n",
          start, content);
      const std::string shown = hide_secrets(text);
      EXPECT_FALSE(shown.contains("sesame")) << shown;
      EXPECT_TRUE(shown.contains("plain"));
      EXPECT_EQ(parsed(restore_secrets(shown, parsed(text).files).value_or("")).files, parsed(text).files);
      EXPECT_FALSE(restore_secrets(shown, {}).ok());
    }
  }
}

TEST(DocumentEdits, a_secret_cannot_be_made_public) {
  EXPECT_FALSE(restore_secrets("version = 1\nfile \"/etc/steppe/key\" {\ncontent = \"(hidden)\"\nsecret = false\n}\n",
                               {{"/etc/steppe/key", {"sesame"}}})
                   .ok());
}

TEST(DocumentEdits, reverting_keeps_the_new_keys_and_destroys_nothing) {
  const std::string previous = R"(version = 1
    keys { refused = [] }
    security { version = 2 }
    identity { hostname = "old" }
    join {
      servers = ["a"]
      discard = true
    }
    disks {
      data {
        serial = "1"
        wipe   = true
      }
    })";
  const std::string failed = "version = 1\nsecurity {\n version = 5 # }\n}\nidentity { hostname = \"new\" }";

  const MachineConfig back = parsed(reverted_document(previous, failed));
  EXPECT_EQ(back.identity.hostname, "old");
  EXPECT_EQ(back.security.version, 5U);
  EXPECT_FALSE(back.given.contains(Section::kKeys));
  EXPECT_FALSE(back.join.discard);
  EXPECT_EQ(back.disks.data, DiskChoice{.serial = "1"});
  EXPECT_EQ(parsed(reverted_document("", failed)).given, std::set{Section::kSecurity});
  EXPECT_EQ(reverted_document("", "version = 1"), "");
}

TEST(HostConfig, takes_sysctls_as_sysctl_does) {
  EXPECT_EQ(parsed(R"(version = 1
      kernel { sysctl = { "net.ipv4.conf.eth0/7.forwarding" = true, "vm/swappiness" = 1 } })")
                .kernel.sysctl,
            (TextMap{{"net/ipv4/conf/eth0.7/forwarding", "1"}, {"vm/swappiness", "1"}}));
}

TEST(HostConfig, refuses_what_cannot_work) {
  for (const char* block : {R"(kernel { sysctl = { "vm/../../x" = 1 } })", R"(kernel { sysctl = { swappiness = 1 } })",
                            "kernel {\nmodule \"a.ko\" {}\n}", R"(file "/etc/passwd" { content = "" })",
                            R"(file "/etc/steppe/../x" { content = "" })", R"(file "/etc/steppe/x" {})",
                            R"(network { names = { lan = "eth0" } })", R"(network { hosts = { nas = "nowhere" } })"})
    EXPECT_FALSE(validate_machine_config("test", std::format("version = 1\n{}\n", block), nullptr).ok()) << block;
}

}  // namespace
}  // namespace steppe::machine
