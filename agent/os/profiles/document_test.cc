#include "agent/os/profiles/document.h"

#include <gtest/gtest.h>

#include "agent/os/profiles/conflicts.h"
#include "init/base/rng.h"
#include "init/base/text.h"
#include "init/io/path_file.h"

namespace steppe::profiles {
namespace {

TEST(ProfileDocument, EveryErrorHasItsLine) {
  struct Case {
    std::string header, settings, line, message;
  };
  const Case cases[] = {
      {"priority = 1.5", "", "2", "whole number"},
      {"before_jobs = \"soon\"", "", "2", "before_jobs"},
      {"select { pool = [\"a\"] }", "", "2", "`select` takes"},
      {"select { node_pool = [] }", "", "2", "every machine"},
      {"select = { node_pool = [\"a\"] }", "", "2", "is a block"},
      {"rollout { node_pool = [\"a\"] }", "", "2", "`select` block"},
      {"rollout { trial = \"1h\" }", "", "2", "9m"},
      {"rollout { max_unavailable = 0 }", "", "2", "no amount"},
      {"rollout { auto_revert = false }", "", "2", "always reverted"},
      {"install { disk = \"sda\" }", "", "2", "/dev/nvme"},
      {"select { hardware = [\"a\"] }\ninstall {}", "", "3", "meta or hardware"},
      {"", "image = \"1\"", "4", "`profile` block"},
      {"", "profile \"other\" {}", "4", "one profile"},
      {"", "identity { hostname = \"a\" }", "4", "one machine"},
      {"", "disks {}", "4", "one machine"},
      {"", "agent {\nclient {}\nclient { node_pool = \"a\" }\n}", "6", "one machine"},
      {"", "agent {\nclient = [{ node_pool = \"a\" }]\n}", "5", "block"},
      {"", "agent {\nclient { edgy = true }\n}", "5", "edgy"},
      {"", "agent {\nlog_level = \"loud\"\n}", "5", "log_level"},
      {"",
       "agent {\nplugin \"docker\" {\nconfig {\nregistry \"a.io\" {\nmirors_only = true\nplain_http = true\n}\n}\n}\n}",
       "8", "mirors_only"},
      {"", "kernel { sysctl = { swappiness = 1 } }", "4", "no kernel setting"},
      {"select { node_class = [\"db\"] }", "file \"/etc/steppe/a\" { content = \"x\" }", "4", "only by node_pool"},
  };
  for (const Case& one : cases) {
    const auto parsed = parse_profile({"p.hcl", "profile \"p\" {\n" + one.header + "\n}\n" + one.settings + "\n"});
    const std::string message = parsed.ok() ? "accepted" : parsed.error().message();
    EXPECT_TRUE(message.starts_with("p.hcl:" + one.line) && message.contains(one.message))
        << one.header << one.settings << message;
  }
}

// Checks the fuzz target's property over random edits of its corpus. --gtest_shuffle draws other edits.
TEST(ProfileDocument, AMachineReadsWhatTheServersAccepted) {
  SeededRng rng(GTEST_FLAG_GET(shuffle) ? static_cast<uint64_t>(testing::UnitTest::GetInstance()->random_seed()) : 1);
  const std::vector<std::string_view> pieces =
      split("$|%|{|}|[|]|\"|\\|\n|=|,|#|\\u0000|\\u0001|\\u0024|$${|null|(|)|-|1e30|\"(hidden)\"|.| ", '|');

  for (const std::string name : {"web.hcl", "secrets.hcl"}) {
    const std::string sample = io::read_path("tests/fuzz/corpus/fuzz_profile/" + name, Bytes::kib(4)).value();
    for (int round = 0; round < 2000; ++round) {
      std::string text = sample;
      for (uint64_t edits = 1 + rng.below(3); edits > 0; --edits) {
        const std::string copied = sample.substr(rng.below(sample.size()), rng.below(40));
        const size_t at = rng.below(text.size()), cut = rng.below(2);
        text.replace(at, cut, rng.chance(1, 4) ? copied : std::string(pieces[rng.below(pieces.size())]));
      }

      (void)with_secrets_restored(text, sample);
      const Result<Document> document = parse_profile({name, text});
      if (!document.ok()) continue;

      const std::string sent = machine::write_settings(document->content.settings, machine::Origins::kAsComments);
      Result<machine::SettingsTree> received = machine::read_settings({"sent", sent}, "");
      ASSERT_TRUE(received.ok()) << text;
      machine::merge_settings(*received, document->content.settings);
      ASSERT_EQ(machine::write_settings(*received, machine::Origins::kAsComments), sent);
    }
  }
}

TEST(ProfileDocument, SelectorsThatShareAMachineAlwaysOverlap) {
  SeededRng rng(1);
  const auto draw = [&](std::string_view letters) {
    std::string word;
    for (uint64_t left = 1 + rng.below(4); left > 0; --left) word += letters[rng.below(letters.size())];
    return word;
  };

  int apart = 0;
  for (int round = 0; round < 20'000; ++round) {
    schema::RolloutSpec one, other;
    one.add_node_pools(draw("ab*?"));
    other.add_node_pools(draw("ab*?"));
    if (may_overlap(one, other)) continue;

    ++apart;
    const std::string pool = draw("ab");
    ASSERT_FALSE(glob_match(one.node_pools(0), pool) && glob_match(other.node_pools(0), pool)) << pool;
  }
  EXPECT_GT(apart, 1000);
}

TEST(ProfileDocument, NoErrorQuotesASecret) {
  for (const std::string settings :
       {R"(join { token = "sesame" })", R"(proxy { https = "http://bob:sesame@proxy:1" })",
        R"(file "/tmp/a" { content = "sesame" })", "agent {\ncluster { join_tokn = \"sesame\" }\n}"}) {
    const auto parsed = parse_profile({"p.hcl", "profile \"p\" {}\n" + settings + "\n"});
    const std::string message = parsed.ok() ? "accepted" : parsed.error().message();
    EXPECT_TRUE(message.starts_with("p.hcl:") && !message.contains("sesame")) << message;
  }
}

}  // namespace
}  // namespace steppe::profiles
