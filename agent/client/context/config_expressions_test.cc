#include "agent/client/context/config_expressions.h"

#include <gtest/gtest.h>

#include "init/base/rng.h"

namespace steppe::client {
namespace {

std::string expand(std::string_view text) {
  const EnvMap names = {{"N", "2"}, {"attr.cpu.arch", "arm64"}, {"RAW", "${N}"}};
  const auto lookup = [&](std::string_view key) {
    return names.contains(key) ? std::optional(names.find(key)->second) : std::nullopt;
  };
  return ConfigExpressions(lookup, [&] { return EnvMap(names); }).expand(text);
}

constexpr std::pair<const char*, const char*> kCases[] = {
    {"${N + 1}", "3"},
    {"${upper(attr.cpu.arch)}", "ARM64"},
    {R"(${env["attr.cpu.arch"]})", "arm64"},
    {R"(${N > 1 ? "}" : ""})", "}"},
    {"$${N} %%{a}", "${N} %{a}"},
    {"${RAW}", "${N}"},
    {"${1} ${#} ${UNKNOWN} %{http_code} $$", "${1} ${#} ${UNKNOWN} %{http_code} $$"},
    {"${X:-${N}}", "${X:-2}"},
    {R"(${file("a")})", R"(${file("a")})"}};

TEST(ConfigExpressions, EvaluatesWhatItCanAndKeepsTheRest) {
  for (const auto& [text, expected] : kCases) EXPECT_EQ(expand(text), expected);
  EXPECT_EQ(expand("%{ if N > 1 }many%{ endif }"), "many");
  EXPECT_EQ(expand("${N"), "${N");
}

TEST(ConfigExpressions, PartsDoNotAffectEachOther) {
  SeededRng rng(1);
  for (int round = 0; round < 200; ++round) {
    std::string text, expected;
    for (int part = 0; part < 4; ++part) {
      const auto& chosen = kCases[rng.below(std::size(kCases))];
      text.append(chosen.first).append(" ");
      expected.append(chosen.second).append(" ");
    }
    ASSERT_EQ(expand(text), expected);
  }
}

}  // namespace
}  // namespace steppe::client
