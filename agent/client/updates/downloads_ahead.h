#pragma once

#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>

#include "agent/client/updates/early_download.h"
#include "agent/schema/alloc.pb.h"

namespace steppe::client {

// Brings the images and artifacts of allocations on other nodes to this one, so that their successors can start here at
// once. It remembers nothing across a restart of the agent. Loop thread only.
class DownloadsAhead {
 public:
  // `scope` is joined before this is destroyed.
  DownloadsAhead(DownloadParts parts, io::Scope& scope) : parts_(parts), scope_(scope) {}

  // See NodeVolumes::Owner::download_ahead.
  Result<bool> ask(const schema::Allocation& alloc, Duration keep);
  // Ends the downloads that nobody has asked for in time, and lets their images be collected.
  io::Task<void> expire();
  // Returns the instance_key() of each allocation whose downloads are kept.
  std::set<std::string> instances() const;

 private:
  struct Download {
    std::shared_ptr<const schema::Allocation> alloc;
    MonoTime kept_until = {};
    std::stop_source stop = {};
    bool is_running = false;
    std::optional<Result<>> result = {};
  };

  io::Task<void> run(std::shared_ptr<Download> download);

  const DownloadParts parts_;
  io::Scope& scope_;
  std::map<std::string, std::shared_ptr<Download>> downloads_;  // The key is the allocation's id.
};

}  // namespace steppe::client
