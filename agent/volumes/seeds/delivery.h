#pragma once

#include <optional>
#include <string>
#include <vector>

#include "agent/volumes/seeds/merge.h"

// The node's end: brings one seed into a volume. Its records are in the volume, so that each copy and backup has those of
// its own files:
//
//   .steppe/baseline       what the volume was last sent
//   .steppe/settled/ID     a seed is tried once. The file has the reason if it was stopped
//   .steppe/staged/KEY     new files, until all have arrived
//   .steppe/replaced/ID    what a service had written, and the owner has overwritten
//
// After a crash at any point, the same calls finish the work. No link is followed. All calls block, and a volume has one
// delivery at a time.
namespace steppe::seeds {

inline constexpr const char *kRecords = ".steppe", *kBaseline = ".steppe/baseline";

class Delivery {
 public:
  // `top` is the seed's place in the volume, and `digest` its digest.
  Delivery(kernel::Beneath volume, std::string top, std::string_view digest);

  // Returns what finish() or stop() has recorded earlier.
  Result<std::optional<std::string>> outcome() const;
  // Returns an empty directory for a download.
  Result<kernel::Beneath> inbox() const;

  // Returns the indexes of the packs that must still be given to take_pack().
  Result<std::vector<size_t>> begin(Seed seed);
  Result<> take_pack(size_t index, const kernel::Fd& pack) const;
  // Returns "" if the seed is applied. Otherwise it has changed no file, and this names the conflicts.
  Result<std::string> finish();
  // Gives the seed up, if the path has had an earlier one. Returns whether it has.
  Result<bool> stop(const std::string& reason) const;

  const Seed& seed() const { return seed_; }

 private:
  Result<Seed> read_baseline() const;
  Result<> plan(const Entries& baseline);
  std::string staged_name(const std::string& path) const;
  Result<> complete_staged(const std::string& path, const Entry& wanted) const;
  Result<> clear_way(const std::string& path, const Change& change) const;
  Result<> apply() const;
  Result<> settle(const std::string& reason) const;

  kernel::Beneath volume_;
  std::string top_, id_;
  Seed seed_;
  Merge merge_;  // without changes if a conflict prevents them
  std::string stage_;
};

}  // namespace steppe::seeds
