#pragma once

#include <map>
#include <memory>
#include <set>

#include "agent/content/node/node_files.h"
#include "agent/endpoint/caller.h"
#include "agent/fetch/shared_downloads.h"
#include "init/base/log.h"
#include "init/base/rng.h"

namespace steppe::content {

// Gets content piece by piece over the node's connection to the servers, or a large file from a neighbour. A transfer
// goes on where it broke off, also after a restart. Loop thread of the client.
//
// A node keeps artifacts, so that it fetches none twice. An edge node also keeps layers, as the bases of deltas, and
// gives the servers nothing, since its link may be metered.
class NodeContent final : public client::ClusterContent {
 public:
  struct Identity {
    std::string node_id;
    Secret secret;
  };
  struct Settings {
    std::string directory, region;
    bool is_edge = false;
    std::function<Identity()> identity;
    std::string server_files = {};  // the directory of this agent's server; empty without one
  };

  // All references outlive it.
  NodeContent(io::Loop& loop, Rng& rng, log::Logger logger, endpoint::Caller& servers, client::SharedDownloads& shared,
              Settings settings)
      : loop_(loop),
        rng_(rng),
        logger_(std::move(logger)),
        servers_(servers),
        shared_(shared),
        settings_(std::move(settings)),
        freed_(loop) {}

  io::Task<Result<std::string>> resolve_tag(Wanted repository, std::string tag, io::Deadline deadline) override;
  io::Task<Result<File>> fetch(Wanted wanted, Download download, io::Deadline deadline) override;
  io::Task<Result<>> offer(Wanted wanted, Download download, io::Deadline deadline) override;

 private:
  using Piece = io::Task<Result<schema::ContentReadReply>>;
  using Turn = schema::ContentKeepReply::Turn;
  using Partial = client::PartialDownload;
  // Blocks. Works as images::Store::write().
  using Write = std::function<endpoint::Outcome<uint64_t>(uint64_t offset, uint64_t size, ByteView piece)>;
  // Keeps other callers from the same file.
  using Lock = std::shared_ptr<void>;

  NodeFiles& files_of(const std::string& space);
  static bool is_large(uint64_t size) { return size >= client::SharedDownloads::kSmallest.count; }
  bool keeps(const Wanted& wanted) const { return settings_.is_edge || wanted.repository.empty(); }
  io::Task<Result<Lock>> lock(const Wanted& wanted, io::Deadline deadline);
  endpoint::CallContext context(const Identity& who, const io::Deadline& deadline, Duration limit) const;

  // These are in node_content.cc, and get a file that the servers have.
  schema::ContentReadRequest read_request(const Wanted& wanted) const;
  Piece read(schema::ContentReadRequest request, Duration patience, io::Deadline deadline);
  io::Task<Result<>> transfer(const Wanted& wanted, schema::ContentReadRequest request, schema::ContentReadReply first,
                              Write write, io::Deadline deadline);
  Write write_to_store(const Wanted& wanted, std::string digest);
  io::Task<Result<>> fetch_by_delta(const Wanted& wanted, io::Deadline deadline);
  io::Task<Result<File>> fetch_from_servers(const Wanted& wanted, Duration patience, io::Deadline deadline);
  io::Task<void> trim();

  // These are in large_downloads.cc, and get a file of which neighbours may have the start.
  static client::SharedDownloads::Wanted shared_form(const Wanted& wanted);
  io::Task<Result<Partial>> claim_partial(const Wanted& wanted);
  io::Task<Result<>> continue_from_servers(const Wanted& wanted, const Partial& partial, io::Deadline deadline);
  io::Task<Result<>> download_shared(const Wanted& wanted, const Partial& partial, const Download& from_origin,
                                     io::Deadline deadline);
  io::Task<Result<File>> finish_partial(const Wanted& wanted, const Partial& partial, Result<> outcome);
  io::Task<Result<File>> fetch_large(const Wanted& wanted, io::Deadline deadline);

  // These are in own_server.cc, and share a layer with the server of the same agent.
  io::Task<Result<File>> open_in_place(const Wanted& wanted, io::Deadline deadline);
  void share_with_server(const Partial& partial, const std::string& digest) const;  // blocks
  io::Task<void> end_sharing(const Wanted& wanted, const File& file, bool is_kept, io::Deadline deadline);

  // These are in kept_pulls.cc, and give the servers a file of an outside registry.
  io::Task<schema::ContentKeepReply> tell(const Wanted& wanted, schema::ContentKeepRequest request,
                                          io::Deadline deadline);
  io::Task<Result<Turn>> await_keeper(const Wanted& wanted, io::Deadline deadline);
  io::Task<Result<Turn>> await_turn(const Wanted& wanted, io::Deadline deadline);
  io::Task<void> prolong_turn(const Wanted& wanted, std::stop_token stop);
  io::Task<void> release_turn(const Wanted& wanted);
  io::Task<bool> upload(const Wanted& wanted, const File& file, io::Deadline deadline);
  io::Task<Result<>> download_in_turn(const Wanted& wanted, const Download& download, const Partial& partial,
                                      io::Deadline deadline);
  io::Task<void> give_to_servers(const Wanted& wanted, const Partial& partial, io::Deadline deadline);
  io::Task<Result<File>> download_and_upload(const Wanted& wanted, const Download& download, io::Deadline deadline);
  io::Task<Result<>> continue_pull(const Wanted& wanted, const Download& download, bool& has_turn,
                                   const Partial& partial, io::Deadline deadline);
  io::Task<Result<File>> pull_large(const Wanted& wanted, const Download& download, io::Deadline deadline);
  io::Task<Result<File>> fetch_or_download(const Wanted& wanted, const Download& download, io::Deadline deadline);

  io::Loop& loop_;
  Rng& rng_;
  log::Logger logger_;
  endpoint::Caller& servers_;
  client::SharedDownloads& shared_;
  const Settings settings_;
  std::map<std::string, std::unique_ptr<NodeFiles>> files_;  // by namespace
  std::set<std::pair<std::string, std::string>>
      busy_;  // the digits and namespaces of the files that somebody is getting
  io::Event freed_;
};

}  // namespace steppe::content
