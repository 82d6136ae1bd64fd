#pragma once

#include "agent/fetch/digested_file.h"
#include "agent/fetch/shared_downloads.h"
#include "agent/os/images/neighbour_source.h"

namespace steppe::content {

schema::SharedFile shared_file_of(const client::SharedDownloads::Wanted& wanted);

// Fills one partial download, from a neighbour while the leader names one, and else from the file's origin. Each goes on
// where the other has stopped. Loop thread only.
class SharedDownload {
 public:
  // All references outlive it.
  SharedDownload(const images::NeighbourSource::Parts& parts, const client::SharedDownloads::Wanted& wanted,
                 const client::PartialDownload& partial, const client::SharedDownloads::FromOrigin& from_origin)
      : loop_(parts.loop),
        wanted_(wanted),
        partial_(partial),
        from_origin_(from_origin),
        source_(parts, shared_file_of(wanted)) {}

  // Works as SharedDownloads::download().
  io::Task<Result<>> run(io::Deadline deadline);

 private:
  // True: the file is whole. False: ask the leader where to go on.
  using Progress = io::Task<Result<bool>>;

  io::Task<Result<client::DigestedFile>> open_file();
  io::Task<Result<>> take(client::DigestedFile& file, images::Piece piece);
  Progress from_neighbours(io::Deadline deadline);
  io::Task<void> watch_for_neighbour(std::stop_source origin, std::stop_token stop);
  Progress from_origin(io::Deadline deadline);

  io::Loop& loop_;
  const client::SharedDownloads::Wanted& wanted_;
  const client::PartialDownload& partial_;
  const client::SharedDownloads::FromOrigin& from_origin_;
  images::NeighbourSource source_;
};

}  // namespace steppe::content
