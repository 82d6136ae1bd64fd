#pragma once

#include <map>
#include <set>

#include "agent/content/store/server_files.h"
#include "agent/endpoint/dispatcher.h"
#include "agent/endpoint/router.h"
#include "agent/server/content/rows.h"
#include "agent/server/core/core.h"

namespace steppe::content {

// Keeps this server's files equal to the rows, and reaches those of the other servers. Loop thread only.
//
// The leader stores a file, has a majority of the servers fetch it, and only then writes its row. Every server fetches
// the files of rows that it lacks, so a new one catches up. It removes a file when its row ends, or an hour after it has
// found one without a row. A server without room goes without, and its readers are served from another.
class Copies {
 public:
  // What is handed in outlives it.
  Copies(server::Core& core, endpoint::Reach& reach, ServerFiles& files)
      : core_(core), reach_(reach), files_(files), turn_ended_(core.loop), removals_(core.loop, 1) {}

  void add_methods(endpoint::Dispatcher& dispatcher);
  io::Task<void> run(std::stop_token stop);

  // Fails with 507 unless this many bytes can be written. For pushed content it first drops the files of kept pulls.
  enum class For : uint8_t { kPush, kPull };
  io::Task<endpoint::Outcome<>> make_room(uint64_t bytes, For purpose);
  // Keeps the file from removal until its row has had time to arrive.
  io::Task<void> expect_row(std::string digest);
  // Returns once a majority of the servers has the file on disk.
  io::Task<endpoint::Outcome<>> store_on_majority(schema::ContentBlob blob, io::Deadline deadline);

  // Gets the file of a row ahead of its turn, unless this server does not keep it. True: it is still on its way.
  io::Task<bool> fetch_for_a_while(schema::ContentBlob blob, std::stop_token stop);

  // Reads a piece here, or else on another server. 404 if none that is reached has the file.
  io::Task<endpoint::Outcome<std::string>> read(std::string digest, uint64_t offset, size_t most, std::stop_token stop);

  struct Census {
    std::set<std::string> held;  // by some server
    std::map<std::string, std::set<std::string>> by_server;  // by the names of those that have answered
    bool all_answered = true;
  };
  io::Task<Census> take_census(std::vector<std::string> digests, std::stop_token stop);

 private:
  using Done = io::Task<endpoint::Outcome<>>;
  struct Tally;

  Done hold(const schema::ContentHoldRequest& request, std::stop_token stop, schema::ContentHoldReply& reply);
  io::Task<void> ask_to_fetch(std::shared_ptr<endpoint::Caller> other, const schema::ContentHoldRequest& request,
                              io::Deadline deadline, Tally& tally);
  io::Task<std::set<std::string>> held_here(const std::vector<std::string>& digests);
  io::Task<endpoint::Outcome<std::string>> read_here(std::string digest, uint64_t offset, size_t most);
  io::Task<endpoint::Outcome<std::string>> read_elsewhere(std::string digest, uint64_t offset, size_t most,
                                                          std::stop_token stop);
  Done fetch(schema::ContentBlob blob, std::stop_token stop);
  Done fetch_in_turn(const schema::ContentBlob& blob, std::stop_token stop);
  io::Task<void> remove_unlisted(std::stop_token stop);
  io::Task<bool> fetch_lacking(std::stop_token stop);

  server::Core& core_;
  endpoint::Reach& reach_;
  ServerFiles& files_;
  std::set<std::string> fetching_;
  io::Event turn_ended_;
  io::Permits removals_;  // whoever removes files, or promises that one stays
  // These are by digest. A file is in the first after a pass has seen its row, and in the second while it has none.
  std::set<std::string> listed_;
  std::map<std::string, MonoTime> unlisted_since_;
  uint64_t restored_index_ = 0;
};

}  // namespace steppe::content
