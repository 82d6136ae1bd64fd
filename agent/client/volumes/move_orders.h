#pragma once

#include <map>
#include <memory>
#include <optional>

#include "agent/client/volumes/copy_records.h"
#include "agent/client/volumes/host_volumes.h"
#include "agent/client/volumes/transfers.h"
#include "agent/schema/homes.pb.h"
#include "agent/volumes/archive/mirror.h"

namespace steppe::client {

// Carries out the leader's orders for the moves of volumes and host paths, as far as copy_rules.h allows them. Loop
// thread of the client.
class MoveOrders {
 public:
  // One node's side of a pass of the mirror.
  struct Pass {
    std::string id;
    std::shared_ptr<volumes::DigestCache> digests = {};
    std::optional<volumes::MirrorSource> source = {};
    std::optional<volumes::MirrorTarget> target = {};

    // (blocks)
    Result<schema::MoveAnswer> step(const schema::MoveOrder& order, const std::string& path, volumes::CopyState state);
  };

  MoveOrders(NodeLink& node, PathUses& uses, CopyRecords& records, HostVolumes& host_volumes,
             const VolumeTransfers& transfers)
      : node_(node), uses_(uses), records_(records), host_volumes_(host_volumes), transfers_(transfers) {}

  // Puts an earlier state of a volume into the empty path that a move is about to fill, if the node has one.
  using Seeder =
      std::function<io::Task<Result<>>(std::string space, schema::HomeData, std::string path, std::stop_token)>;
  void seed_with(Seeder seeder) { seeder_ = std::move(seeder); }

  io::Task<Result<>> obey(const schema::MoveOrder& order, schema::MoveAnswer& answer, io::Deadline deadline);
  // Drops the records of the volumes that their owner has deleted, and the passes that were abandoned.
  io::Task<void> run(std::stop_token stop);

 private:
  struct Work {
    io::HangGuard disk;  // A write that was given up ends before the next step begins.
    std::shared_ptr<Pass> pass = {};
    MonoTime used = {};
  };
  struct Copy {
    std::string key, path = {};
    std::optional<schema::HostVolume> dynamic = {};
    volumes::CopyState state = volumes::CopyState::kMissing;
    std::string kind = {};
    Result<> allowed = {};  // It says why the node cannot have a copy that has no path.
  };

  Work& work_on(const std::string& key);
  io::Task<Result<std::string>> rowless_path(const schema::VolumeMove& move, io::Deadline deadline);
  Result<> download(const schema::MoveOrder& order, schema::MoveAnswer& answer) const;
  io::Task<Result<Copy>> find(schema::VolumeMove move, io::Deadline deadline);
  io::Task<Result<>> list(const schema::MoveOrder& order, schema::MoveAnswer& answer, io::Deadline deadline);
  io::Task<Result<>> receive(const Copy& copy, schema::CopyRecord record, io::Deadline deadline);
  io::Task<Result<>> discard(const Copy& copy, io::Deadline deadline);
  io::Task<Result<>> change(const Copy& copy, const schema::VolumeMove& move, volumes::CopyState to,
                            io::Deadline deadline);
  io::Task<Result<schema::MoveAnswer>> mirror(const Copy& copy, const schema::MoveOrder& order, io::Deadline deadline);

  NodeLink& node_;
  PathUses& uses_;
  CopyRecords& records_;
  HostVolumes& host_volumes_;
  const VolumeTransfers& transfers_;
  Seeder seeder_;
  volumes::Turns turns_{node_.loop};
  std::map<std::string, Work> work_;
  io::Event ordered_{node_.loop};
};

}  // namespace steppe::client
