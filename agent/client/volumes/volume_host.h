#pragma once

#include <memory>

#include "agent/client/context/node_volumes.h"
#include "agent/client/volumes/volume_settings.h"
#include "agent/endpoint/dispatcher.h"
#include "agent/schema/homes.pb.h"
#include "init/base/log.h"

namespace steppe::client {

struct NodeLink;
class PathUses;

class CopyRecords;

// The parts of this room as one.
class VolumeHost : public NodeVolumes {
 public:
  // What a room above this one adds to the node. Loop thread.
  class Part {
   public:
    virtual ~Part() = default;
    // link() has its client by then, and no task has started.
    virtual io::Task<void> start() = 0;
    virtual void describe(schema::Node& node) const = 0;
  };

  // The part that keeps copies of volumes.
  class Extension : public Part {
   public:
    // May put an earlier state of a volume into `path`, which a move is about to fill.
    virtual io::Task<Result<>> seed(std::string space, schema::HomeData data, std::string path,
                                    std::stop_token stop) = 0;
  };

  // Loop and servers outlive it.
  static std::unique_ptr<VolumeHost> make(io::Loop& loop, const log::Logger& logger, endpoint::Caller& servers,
                                          VolumeSettings settings, std::string region);
  // Answers the leader's calls while the client runs.
  virtual void serve(endpoint::Dispatcher& dispatcher) = 0;

  // Before start(). Each lives for as long as the client runs.
  virtual void add_part(Part& part) = 0;
  virtual void extend(Extension& extension) = 0;
  virtual NodeLink& link() = 0;
  virtual PathUses& uses() = 0;
  virtual CopyRecords& copy_records() = 0;
  // kUnavailable while an import fills a volume in or above the directory.
  virtual Result<> check_no_import(const std::string& path) const = 0;
};

}  // namespace steppe::client
