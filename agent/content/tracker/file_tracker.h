#pragma once

#include <map>
#include <memory>
#include <string>

#include "agent/content/tracker/large_files.h"
#include "agent/content/tracker/site_file.h"
#include "agent/endpoint/dispatcher.h"
#include "agent/server/core/core.h"

namespace steppe::content {

// Answers Content.Share: it knows which node has which file, and names a neighbour from which a node gets one.
//
// A neighbour serves a file to whoever has that file's key. The leader derives the key from the neighbour's own, and gives
// it only to a node that has work which names the file. All of this is in the leader's memory alone: nodes report again
// to a new leader within a minute. Loop thread only.
class FileTracker {
 public:
  explicit FileTracker(server::Core& core) : core_(core) {}
  // Also lets the scheduler see the large files.
  void add_methods(endpoint::Dispatcher& dispatcher);

 private:
  struct Peer {
    NodeId id;
    // The node's id, "/" and a mark of its key. So what a node has reported, or done wrong, ends with its agent.
    std::string name = {};
    std::string address = {}, site = {};  // as rollout::neighbourhood_of() gives it
    Secret key = {};
    std::optional<schema::HeldFiles> held = {};
    uint64_t held_version = 0;
    std::map<std::string, MonoTime> granted_until = {};  // by shared_name(), so that a report does not read its jobs
  };

  io::Task<endpoint::Outcome<>> share(const schema::ContentShareRequest& request, const endpoint::Call& call,
                                      schema::ContentShareReply& reply);
  const Peer* find_peer(const std::string& name) const;
  void set_held(Peer& peer, std::optional<schema::HeldFiles> held);
  bool is_granted(const state::Snapshot& snapshot, const state::NodeView& node, Peer& peer,
                  const schema::SharedFile& file) const;
  void choose_source(const state::Snapshot& snapshot, const schema::ContentShareRequest& request,
                     schema::ContentShareReply& reply);
  void forget_old(const state::Snapshot& snapshot);
  std::shared_ptr<const scheduler::FileHolders> holders();

  server::Core& core_;
  std::map<std::string, Peer> peers_;  // by node id
  std::map<std::pair<std::string, std::string>, SiteFile> files_;  // by site and shared_name()
  LargeFiles large_files_;
  std::shared_ptr<const LargeFiles> published_;  // null after a change
  MonoTime forgotten_at_ = core_.loop.now();
};

}  // namespace steppe::content
