#pragma once

#include <string>
#include <vector>

#include "agent/fetch/partial_downloads.h"
#include "agent/schema/content.pb.h"

namespace steppe::content {

// The whole files that a node offers its neighbours, in a directory:
//
//   HASH        a link to a file that somebody else keeps and removes; or a layer, which is kept only for neighbours
//   HASH.about  its schema::SharedFile
//
// It is a cache, and an entry that cannot be read is removed. All calls block, one at a time.
class OfferedFiles {
 public:
  static constexpr Duration kLayerKept = std::chrono::days(7);

  // Layers go while more than `max_used_percent` of the disk are in use.
  OfferedFiles(std::string directory, double max_used_percent)
      : directory_(std::move(directory)), max_used_percent_(max_used_percent) {}

  Result<> link(const schema::SharedFile& file, const std::string& path) const;
  // Takes the whole file out of `partial`.
  Result<> keep(const schema::SharedFile& file, const client::PartialDownload& partial) const;

  struct Entry {
    schema::SharedFile file;
    std::string path;
  };
  // Removes what is gone, old or in the way, and returns the others: the newest first, and at most kMaxHeldFiles.
  std::vector<Entry> sweep(WallTime now) const;

 private:
  Result<kernel::Beneath> describe(const schema::SharedFile& file) const;

  const std::string directory_;
  const double max_used_percent_;
};

}  // namespace steppe::content
