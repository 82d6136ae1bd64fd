#include <gtest/gtest.h>

#include "image/update/changes.h"
#include "image/update/debian_version.h"

namespace steppe::update {
namespace {

using spec::Role;

spec::LockedPackage locked(Role role, const std::string& name, const std::string& version) {
  return {role, name, version, "amd64", name + version};
}

Change change_of(const std::string& source, const std::string& before, const std::string& after) {
  return {locked(Role::kRoot, "lib" + source, before), locked(Role::kRoot, "lib" + source, after), source, before,
          after};
}

std::vector<std::string> ids(const Change& change) {
  std::vector<std::string> out;
  out.reserve(change.fixes.size());
  for (const Fix& fix : change.fixes) out.push_back(fix.id);
  return out;
}

TEST(DebianVersion, Order) {
  const std::vector<std::string> rising = {"0",
                                           "1.0~~",
                                           "1.0~rc1",
                                           "1.0",
                                           "1.0-1~bpo1",
                                           "1.0-1",
                                           "1.0-1+b2",
                                           "1.0-1+deb13u2",
                                           "1.0-1+deb13u10",
                                           "1.0-2",
                                           "1.0a",
                                           "1.0+dfsg",
                                           "1.0-a-1",
                                           "1.0.1",
                                           "1.10",
                                           "99999999999999999999999",
                                           "1:0.1",
                                           "10:0"};
  for (size_t a = 0; a < rising.size(); ++a) {
    for (size_t b = 0; b < rising.size(); ++b)
      EXPECT_TRUE(compare_debian(rising[a], rising[b]) == (a <=> b)) << rising[a] << " " << rising[b];
  }
  EXPECT_TRUE(compare_debian("0:1.01-0", "1.1") == 0);
  EXPECT_EQ(without_rebuild("1.47.2-3+b12"), "1.47.2-3");
  EXPECT_EQ(without_rebuild("1.0+beta1"), "1.0+beta1");
}

TEST(Changes, NamesEachPackageOnce) {
  const spec::Lock before{
      {locked(Role::kKernel, "linux-image-6.12.1", "6.12.1-1"), locked(Role::kRoot, "libc6", "2-1"),
       locked(Role::kTask, "libc6", "2-1"), locked(Role::kTask, "gone", "1"), locked(Role::kTask, "same", "1")},
      {}};
  const spec::Lock after{
      {locked(Role::kKernel, "linux-image-6.12.2", "6.12.2-1"), locked(Role::kRoot, "libc6", "2-2"),
       locked(Role::kTask, "libc6", "2-2"), locked(Role::kTask, "fresh", "1"), locked(Role::kTask, "same", "1")},
      {}};
  std::vector<std::string> seen;
  for (const Change& one : changes_between(before, after)) {
    seen.push_back(one.name() + " " + (one.before ? one.before->version : "-") + " " +
                   (one.after ? one.after->version : "-"));
    EXPECT_FALSE(one.goes_back());
  }
  EXPECT_EQ(seen, (std::vector<std::string>{"linux-image-6.12.2 6.12.1-1 6.12.2-1", "fresh - 1", "gone 1 -",
                                            "libc6 2-1 2-2"}));
  // NOLINTNEXTLINE(readability-suspicious-call-argument): a downgrade swaps them.
  EXPECT_TRUE(changes_between(after, before).front().goes_back());
  EXPECT_TRUE(changes_between(after, after).empty());
}

TEST(Changes, SourcesHaveTheirOwnVersions) {
  const auto text = [](const std::string& version, std::string_view field) {
    const Source source = source_of(locked(Role::kRoot, "own", version), field);
    return source.name + " " + source.version;
  };
  EXPECT_EQ(text("1-1+b3", "\n"), "own 1-1");
  EXPECT_EQ(text("2.41-5", "glibc\n"), "glibc 2.41-5");
  EXPECT_EQ(text("1:2.41-5", "util-linux (2.41-5)\n"), "util-linux 2.41-5");
  EXPECT_EQ(text("6.12.2-1", "linux-signed-amd64 (6.12.2+1)\n"), "linux 6.12.2-1");
}

constexpr std::string_view kTracker = R"({
  "other": {"CVE-2026-0009": {"releases": {"trixie": {"status": "resolved", "fixed_version": "1-3"}}}},
  "ssl": {
    "CVE-2026-0001": {"releases": {"trixie": {"status": "resolved", "fixed_version": "1-1", "urgency": "high"}}},
    "CVE-2026-0002": {"description": "a\u001b[2Jb", "debianbug": 7,
                      "releases": {"sid": {"status": "open"},
                                   "trixie": {"status": "resolved", "repositories": {"trixie": "1-3"}, "fixed_version": "1-2"}}},
    "CVE-2026-0003": {"releases": {"trixie": {"status": "resolved", "fixed_version": "1-3", "urgency": "high"}}},
    "CVE-2026-0004": {"releases": {"trixie": {"status": "resolved", "fixed_version": "1-4"}}},
    "CVE-2026-0005": {"releases": {"trixie": {"status": "open", "urgency": "low"}}},
    "CVE-2026-0006": {"releases": {"trixie": {"status": "open", "urgency": "unimportant"}}},
    "CVE-2026-0007": {"releases": {"trixie": {"status": "resolved", "fixed_version": "0"}}},
    "CVE-2026-0008": {"releases": {"bookworm": {"status": "resolved", "fixed_version": "1-2"}}}}})";

TEST(Tracker, FixesLieBetweenTheTwoVersions) {
  std::vector<Change> changes{change_of("ssl", "1-1", "1-3"), change_of("unknown", "1", "2")};
  ASSERT_TRUE(read_tracker(kTracker, "trixie", changes).ok());
  EXPECT_EQ(changes_text(changes),
            "libssl 1-1 -> 1-3\n  fixes CVE-2026-0003 (high)\n  fixes CVE-2026-0002: a [2Jb\n  still open: 2\n"
            "libunknown 1 -> 2\n  nothing at hand says why\n");
}

TEST(Tracker, WhatIsNoneIsRefused) {
  std::vector<Change> changes{change_of("ssl", "1-1", "1-3")};
  EXPECT_TRUE(read_tracker(kTracker, "forky", changes).error().message().contains("\"forky\""));
  for (const char* text : {"[]", "<html>", "{}", R"({"ssl": 1})", R"({"ssl": {"CVE": []}})"})
    EXPECT_FALSE(read_tracker(text, "trixie", changes).ok()) << text;
  for (size_t size = 0; size < kTracker.size(); ++size)
    EXPECT_FALSE(read_tracker(kTracker.substr(0, size), "trixie", changes).ok()) << size;
}

TEST(Changelog, IsReadDownToTheOldVersion) {
  Change change = change_of("ssl", "1-1", "1-3");
  read_changelog(
      "ssl (1-3) trixie-security; urgency=high\n\n  [ Somebody ]\n  * Fix an overflow in\n    the parser "
      "(CVE-2026-0003).\n"
      "    - also CVE-2026-10002, CVE-2026-0003 and CVE-2026-XXXX\n\n -- A <a@example.org>  Mon, 02 Nov 2026 10:00:00 "
      "+0000\n\n"
      "ssl (1-2) trixie; urgency=low\n\n  * Tidy up.\n\n -- A <a@example.org>  Sun, 01 Nov 2026 10:00:00 +0000\n\n"
      "ssl (1-1) trixie; urgency=low\n\n  * CVE-2025-0001\n",
      change);
  EXPECT_EQ(ids(change), (std::vector<std::string>{"CVE-2026-0003", "CVE-2026-10002"}));
  EXPECT_EQ(change.notes, (std::vector<std::string>{"Fix an overflow in the parser (CVE-2026-0003).", "Tidy up."}));
}

}  // namespace
}  // namespace steppe::update
