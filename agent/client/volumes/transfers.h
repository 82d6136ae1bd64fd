#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>

#include "agent/client/volumes/copy_records.h"
#include "agent/schema/backups.pb.h"
#include "agent/volumes/archive/tree_archive.h"
#include "agent/volumes/archive/upload.h"
#include "agent/volumes/turns.h"

namespace steppe::client {

// A node's end of `volume export` and `import`, for volumes of any kind and host paths. Each call does a bounded step
// and may be repeated. kUnavailable: ask again. Loop thread of the client.
class VolumeTransfers {
 public:
  VolumeTransfers(NodeLink& node, PathUses& uses, const CopyRecords& copies)
      : node_(node), uses_(uses), copies_(copies), turns_(node.loop), used_(node.loop), ended_(node.loop) {}

  // Before any task starts: holds the volumes whose import an earlier agent left unfinished, and settles them.
  io::Task<void> recover();
  // Frees the listings and uploads that were abandoned.
  io::Task<void> run(std::stop_token stop);

  io::Task<Result<>> read(const schema::VolumeExportRequest& request, schema::VolumeExportReply& reply,
                          io::Deadline deadline);
  io::Task<Result<>> write(const schema::VolumeImportRequest& request, schema::VolumeImportReply& reply,
                           io::Deadline deadline);
  io::Task<void> discard_upload(std::string name, std::stop_token stop);

  // kUnavailable while the volume's files are being replaced.
  Result<> check_free(const std::string& name) const;
  // The same for any volume in or above the directory.
  Result<> check_no_import(const std::string& path) const;
  std::vector<VolumeHold> holds() const;

 private:
  using Archive = std::shared_ptr<const volumes::TreeArchive>;
  struct Listing {
    Archive archive;
    MonoTime used;
  };
  struct Import {
    std::string id;
    std::optional<Result<>> result = {};  // until it is set, the volume is held
  };

  std::string uploads_dir() const { return node_.settings.volumes_dir + "/.uploads"; }
  std::string records_dir() const { return node_.settings.records_dir + "_imports"; }
  // In this class, `name` is that of a host volume, or a key that has the kind, namespace and name of other data.
  Result<std::string> path_of(const std::string& name) const;
  // Returns a call that blocks, and gives the path once it has passed the node's rules for links.
  std::function<Result<std::string>()> real_path_of(const std::string& name) const;
  Result<> check_replaceable(const std::string& path) const;

  io::Task<Result<Archive>> archive_of(std::string name, std::string version, std::stop_token stop);
  io::Task<Result<uint64_t>> receive(const schema::VolumeImportRequest& request, std::stop_token stop);
  io::Task<void> unpack(schema::VolumeImportRequest request, volumes::Upload upload);
  io::Task<void> settle(std::string name, Result<> result);

  NodeLink& node_;
  PathUses& uses_;
  const CopyRecords& copies_;
  volumes::Turns turns_;
  std::map<std::string, Listing> listings_;  // both by the volume's name
  std::map<std::string, Import> imports_;
  io::Event used_, ended_;
};

}  // namespace steppe::client
