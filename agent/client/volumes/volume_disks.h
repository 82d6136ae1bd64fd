#pragma once

#include <map>
#include <optional>
#include <string>

#include "agent/client/volumes/node_link.h"
#include "agent/model/disks/disk_fault.h"

namespace steppe::client {

// Reports the disks of writable host volumes that have failed, and those of `mount` blocks that were mounted once and are
// not now. It wakes no disk. A disk that hangs is left to the tasks' events. Loop thread of the client.
class VolumeDisks {
 public:
  explicit VolumeDisks(NodeLink& node) : node_(node) {}

  io::Task<void> run(std::stop_token stop);
  void describe(schema::Node& node) const;

 private:
  struct Watched {
    io::HangGuard guard;
    std::string path = {};  // It is where the volume was last offered.
    bool was_writable = false;
    std::optional<model::FailingDisk> failing = {};
  };
  using MaybeFailing = std::optional<model::FailingDisk>;

  io::Task<MaybeFailing> look_at(const std::string& name, Watched& watched, std::stop_token stop);
  io::Task<bool> was_ever_mounted(std::string name, bool is_mounted);

  NodeLink& node_;
  std::map<std::string, Watched> watched_;
  std::map<std::string, bool> ever_mounted_;
};

}  // namespace steppe::client
