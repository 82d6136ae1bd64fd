#pragma once

#include <map>
#include <string>

#include "agent/client/volumes/csi_plugins.h"
#include "agent/volumes/turns.h"

namespace steppe::client {

// The CSI volumes that this node's plugins have published for allocations.
//
// A record is on disk before a plugin is asked to stage or publish, and is removed only after it has undone both and the
// mounts are seen to be gone. So "no record" proves to the leader that the allocation cannot write.
class CsiMounts {
 public:
  CsiMounts(NodeLink& node, CsiPlugins& plugins) : node_(node), plugins_(plugins), turns_(node.loop), any_(node.loop) {}

  // Reads the records. Until `stop`, it then unmounts what allocations that have ended still have: the leader asks for
  // that too, but not for a claim that it has released while this node was away.
  io::Task<void> run(std::stop_token stop);

  // Claims, stages and publishes the volume of the group's block `label`. kUnavailable: not yet.
  // One that is still mounted for the allocation needs neither servers nor plugin, also after a restart of the agent.
  io::Task<Result<drivers::Mount>> mount(const schema::Allocation& alloc, std::string label, std::stop_token stop);
  // Succeeds when the volume is not mounted for the allocation. kExists: the allocation still runs.
  io::Task<Result<>> unmount(std::string space, std::string volume, std::string alloc_id, io::Deadline deadline);
  // `payload` is a csi::NodeExpand without ids and paths.
  io::Task<Result<>> expand(std::string volume, std::string alloc_id, std::string payload, io::Deadline deadline);

 private:
  struct Entry {
    schema::CSIMountRecord record;
    bool writes = false;
  };

  io::Task<Result<>> clear_the_way(const schema::CSIMountRecord& wanted, std::stop_token stop);
  io::Task<Result<>> publish(Entry& entry, const schema::CSIClaimReply& claimed, CsiPlugins::Plugin plugin,
                             std::stop_token stop);
  io::Task<Result<>> undo(schema::CSIMountRecord record, io::Deadline deadline);
  io::Task<Result<>> undo_path(const CsiPlugins::Plugin& plugin, std::string method,
                               const schema::CSIMountRecord& record, std::string path, io::Deadline deadline);
  // Invalid when nothing is mounted at the path, which is below the plugin's directory.
  // An invalid descriptor: nothing is mounted there. kUnavailable: what is mounted there does not answer.
  io::Task<Result<kernel::Fd>> open_mounted(const std::string& plugin, std::string path, std::stop_token stop);

  NodeLink& node_;
  CsiPlugins& plugins_;
  volumes::Turns turns_;  // by namespace and volume
  io::Event any_;  // set while there are entries
  std::string unreadable_ = "the node is starting";  // why the records are not known; "": they are
  std::map<std::string, Entry> entries_;  // by the record's file name
};

}  // namespace steppe::client
