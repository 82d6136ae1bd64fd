#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "image/spec/lock.h"
#include "init/base/result.h"

// Which packages differ between two locks, and why. Pure.
namespace steppe::update {

struct Fix {
  std::string id;  // "CVE-2026-1234"
  std::string urgency = {}, description = {};  // as the tracker has them
};

struct Change {
  std::optional<spec::LockedPackage> before, after;  // one is absent where a package came or went
  // Trackers and changelogs speak of source packages and their versions.
  std::string source = {}, source_before = {}, source_after = {};
  std::vector<Fix> fixes = {};
  std::vector<std::string> notes = {};  // the changelog's items, newest first
  std::optional<size_t> open = {};      // issues that the tracker knows in the new version

  const std::string& name() const { return after ? after->name : before->name; }
  bool goes_back() const;
};

// By name, each package once. A kernel follows a kernel, though its name is another.
std::vector<Change> changes_between(const spec::Lock& before, const spec::Lock& after);

struct Source {
  std::string name, version;
};
// Of a package with this Source field: "", "util-linux" or "util-linux (2.41-5)". A signed kernel's is "linux".
Source source_of(const spec::LockedPackage& package, std::string_view field);

// Fills `fixes` and `open` from the JSON of Debian's security tracker (security-tracker.debian.org/tracker/data/json): what
// was fixed in `release` after the old version, up to the new one. kInvalid: it is no such data, or none about that release.
Result<> read_tracker(std::string_view text, std::string_view release, std::vector<Change>& changes);

// Fills `notes` from the entries of a changelog (deb-changelog(5)) that are newer than the old version, and adds the
// vulnerabilities that they name to `fixes`.
void read_changelog(std::string_view text, Change& change);

// For people: a long list is cut, and says so.
std::string changes_text(const std::vector<Change>& changes);

}  // namespace steppe::update
