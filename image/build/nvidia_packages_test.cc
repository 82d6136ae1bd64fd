#include "image/build/nvidia_packages.h"

#include <gtest/gtest.h>

#include <format>

namespace steppe::build {
namespace {

std::string chosen_for(std::string_view branch) {
  const spec::NvidiaPackages wanted{.sources = {{"closed"}, {"open", "open-renamed"}}, .files = {{"cuda", "smi"}}};
  std::string versions = "      cuda | 999.1-1 | http://repository.example.org ./ Sources\n";
  for (const char* offer : {"cuda | 590.1-1", "cuda | 580.95-2", "cuda | 580.95-1", "cuda | 1:550.1-1", "smi | 550.1-1",
                            "closed | 580.95-1", "closed | 550.1-1", "open | 550.1-1", "open-renamed | 590.1-1",
                            "open-renamed | 580.95-1", "open-renamed | 550.1-1"})
    versions += std::format("  {} | http://repository.example.org  Packages\n", offer);

  const auto chosen = choose_nvidia_packages(wanted, branch, versions);
  if (!chosen.ok()) return chosen.error().message();
  std::string text;
  for (const spec::LockedPackage& one : *chosen) text += std::format("{}={} ", one.name, one.version);
  return text;
}

TEST(NvidiaPackages, AreOfTheNewestVersionThatHasEveryPart) {
  EXPECT_EQ(chosen_for(""), "closed=580.95-1 open-renamed=580.95-1 cuda=580.95-2 ");
}

TEST(NvidiaPackages, AreOfTheBranch) {
  EXPECT_EQ(chosen_for("550"), "closed=550.1-1 open=550.1-1 cuda=1:550.1-1 smi=550.1-1 ");
  EXPECT_EQ(chosen_for("580.95"), chosen_for(""));
  EXPECT_EQ(chosen_for("58"), "there is no package cuda of version 58");
  EXPECT_EQ(chosen_for("590"), "version 590.1 has no package closed");
}

}  // namespace
}  // namespace steppe::build
