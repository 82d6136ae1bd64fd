#include "init/machine/join_token.h"

#include <gtest/gtest.h>

#include <format>

#include "init/base/bytes.h"
#include "init/base/rng.h"
#include "init/machine/machine_config.h"

namespace steppe::machine {
namespace {

JoinToken random_join_token(Rng& rng, std::string_view role) {
  const auto bytes = [&](size_t count) {
    std::string out(count, '\0');
    rng.fill(std::as_writable_bytes(std::span(out)));
    return out;
  };
  JoinToken token{std::string(role), bytes(32), hex(as_bytes(bytes(4))), Secret(bytes(16)), {"[fd00::1]:4646"}};
  for (uint64_t i = rng.below(8); i > 0; --i) token.addresses.push_back(std::format("10.0.0.{}:4646", rng.below(255)));
  return token;
}

TEST(JoinToken, ReadsBackAndNoticesEveryCutAndTypo) {
  for (uint64_t seed = 0; seed < 20; ++seed) {
    SeededRng rng(seed);
    const JoinToken token = random_join_token(rng, seed % 2 == 0 ? kServerRole : kClientRole);
    const std::string text = token.text();

    const JoinToken read = JoinToken::parse(text).value();
    EXPECT_EQ(std::tie(read.role, read.pin, read.id, read.secret.reveal(), read.addresses),
              std::tie(token.role, token.pin, token.id, token.secret.reveal(), token.addresses));

    for (size_t at = 0; at < text.size(); ++at) {
      std::string typo = text;
      typo[at] = static_cast<char>(typo[at] ^ (1 + rng.below(127)));
      EXPECT_FALSE(JoinToken::parse(typo).ok()) << seed << " " << at;
      EXPECT_FALSE(JoinToken::parse(text.substr(0, at)).ok()) << seed << " " << at;
    }
  }
}

TEST(JoinToken, MayBeWrappedAnywhere) {
  SeededRng rng(1);
  const std::string text = random_join_token(rng, kServerRole).text();
  for (size_t at = 0; at <= text.size(); ++at)
    EXPECT_EQ(JoinToken::parse(std::string(text).insert(at, "\r\n  ")).value().text(), text);
}

TEST(JoinToken, NamesOneToEightPlainAddresses) {
  SeededRng rng(1);
  JoinToken token = random_join_token(rng, kClientRole);
  using Addresses = std::vector<std::string>;
  for (const Addresses& addresses : {Addresses(), Addresses(9, "a"), Addresses{"exec=true"}}) {
    token.addresses = addresses;
    EXPECT_FALSE(JoinToken::parse(token.text()).ok());
  }
}

TEST(JoinToken, IsAllThatAJoinBlockNeeds) {
  SeededRng rng(2);
  const auto fault = [&](std::string_view role, std::string_view more) {
    const std::string text =
        std::format("version = 1\njoin {{\ntoken = \"{}\"\n{}\n}}\n", random_join_token(rng, role).text(), more);
    const auto config = validate_machine_config("steppe.hcl", text, nullptr);
    return config.ok() ? "" : config.error().message();
  };

  EXPECT_EQ(fault(kClientRole, ""), "");
  EXPECT_EQ(fault(kServerRole, "server_target = 5"), "");
  EXPECT_TRUE(fault(kClientRole, "server_target = 5").contains("need a server's token"));
  EXPECT_TRUE(fault(kServerRole, R"(key = "AAAAAAAAAAAAAAAAAAAAAA==")").contains("is not needed"));
}

}  // namespace
}  // namespace steppe::machine
