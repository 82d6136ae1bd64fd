#pragma once

#include <optional>

#include "agent/fetch/artifact_processes.h"
#include "agent/fetch/cache/artifact_cache.h"
#include "agent/fetch/cluster_content.h"

namespace steppe::client {

// One fetch of one artifact. Through the cache it takes those of these steps that no earlier fetch has taken:
//
//   check    a kept file that has no record is verified once
//   obtain   the file comes from a neighbour, its origin or the servers. One without a checksum is asked for each time,
//            by its ETag if it has one, unless it was fetched ahead for this start
//   unpack   an archive becomes a tree in the cache
//   place    a large result is linked into the request's view, and any other is copied
//
// A step that lacks room is repeated after an eviction. Loop thread only.
class ArtifactFetch {
 public:
  using Notes = ArtifactFetcher::Notes;

  // All of these outlive it.
  struct Parts {
    io::Loop& loop;
    const ArtifactSettings& settings;
    ArtifactProcesses& processes;
    ArtifactCache& cache;
    const ArtifactFetcher::Users& users;
  };
  ArtifactFetch(Parts parts, ArtifactFetcher::Request request, ArtifactPlan plan, io::Deadline deadline);

  const ArtifactFetcher::Request& request() const { return request_; }
  const io::Deadline& deadline() const { return deadline_; }
  const std::string& key() const { return key_; }  // in the cache
  bool is_checkout() const { return plan_.git.has_value(); }
  DownloadProgress progress() const;

  // Leaves nothing in the cache.
  io::Task<Result<Notes>> run_directly(const kernel::Beneath& task_dir);

  // Without `task_dir` it fetches ahead. It returns nothing if it has given up. No other fetch of key() may be in this
  // call.
  enum class IfMissing : uint8_t { kFetch, kGiveUp };
  io::Task<std::optional<Result<Notes>>> run_through_cache(const kernel::Beneath* task_dir, IfMissing if_missing);
  // After that: whether the source can tell a later fetch that the cache's content is still right.
  bool is_reusable() const { return is_pinned() || !note_.etag.empty(); }

 private:
  using Work = std::function<io::Task<Result<>>()>;

  bool is_pinned() const { return !plan_.git && (!plan_.checksum.empty() || !plan_.content.empty()); }
  bool needs_tree() const { return plan_.git || plan_.archive != ArchiveKind::kNone; }
  bool has_content() const { return tree_ || (file_ && file_->record); }
  bool takes_decompressed() const;
  std::string digest() const;
  std::string tree_form() const;
  std::string fault_name() const;
  KeptArtifact::User user() const;
  ArtifactOrder order_for(ArtifactOrder::Step step) const;
  // These require has_content().
  Bytes size_of_result() const { return {tree_ ? tree_->size : file_->size}; }
  bool goes_into_view() const;
  Result<> check_limits() const;

  // These block.
  void look();
  Result<> keep(const kernel::Fd& file, const ArtifactNote& note);
  Result<> place(const kernel::Beneath& task_dir) const;
  Result<> close_entry(const kernel::Beneath* task_dir, const Result<>& outcome) const;

  io::Task<Result<>> with_room(Work work);
  io::Task<bool> make_room(std::optional<uint64_t> bytes);
  io::Task<Result<Notes>> run_step(ArtifactOrder order, const kernel::Fd* input, io::Deadline deadline);
  io::Task<Result<ClusterContent::File>> fetch_upload();
  io::Task<void> claim_partial();
  io::Task<void> release_partial(Result<> outcome);

  io::Task<Result<>> fill(const kernel::Beneath* task_dir, bool must_ask);
  io::Task<Result<>> check();
  io::Task<Result<>> obtain_upload();
  io::Task<Result<>> download();
  io::Task<Result<>> download_once();
  io::Task<Result<>> download_from_origin(io::Deadline deadline);
  io::Task<Result<>> make_tree();
  io::Task<Result<>> place_in(const kernel::Beneath* task_dir);

  const Parts parts_;
  const ArtifactFetcher::Request request_;
  const ArtifactPlan plan_;
  const io::Deadline deadline_;
  const std::string key_;

  std::optional<KeptArtifact> kept_;
  // What look() has found there.
  ArtifactNote note_;
  std::optional<KeptArtifact::File> file_;
  std::optional<KeptArtifact::Tree> tree_;

  std::optional<kernel::Beneath> scratch_;
  std::optional<PartialDownload> partial_;
  ArtifactReport report_;
  DownloadProgress heard_;  // of an upload, or from a neighbour
  std::string fault_note_;
  Bytes spare_;
};

}  // namespace steppe::client
