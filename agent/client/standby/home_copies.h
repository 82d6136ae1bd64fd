#pragma once

#include <map>
#include <memory>
#include <string>

#include "agent/client/volumes/path_uses.h"
#include "agent/client/volumes/volume_host.h"
#include "agent/schema/standby.pb.h"
#include "agent/volumes/archive/digest_cache.h"
#include "agent/volumes/turns.h"

namespace steppe::client {

// The moments that this node takes of its own homes, and the standby copies that it keeps for other nodes
// (agent/volumes/standby.h). An instance has one directory below root():
//
//   moment    the last moment of its volumes here. It stays, so that the next one clones only what has changed
//   interim   the moment for standby copies while a backup reads that one. It goes with the first copy afterwards
//   complete  its standby copy, with the manifest. It is only ever replaced whole
//   spare     the copy before that, which the next refresh or a restore fills
//
// Each has a subdirectory for each volume and a manifest (agent/volumes/moment/manifest_file.h).
// Loop thread of the client. The calls may take minutes, and end with kCancelled at `stop`.
class HomeCopies {
 public:
  // Its directory stays as it is until this is destroyed.
  struct Moment {
    volumes::Turns::Turn turn;
    std::string directory;
    schema::MomentManifest manifest;
    Duration paused{};
  };
  // Nothing else uses its directory until this is destroyed.
  struct Filling {
    volumes::Turns::Turn turn;
    std::string directory;
    schema::InstanceName instance;
  };
  enum class Base : uint8_t { kEmpty, kCompleteCopy };
  enum class Files : uint8_t { kKeep, kReplace };

  explicit HomeCopies(VolumeHost& host) : host_(host), node_(host.link()), uses_(host.uses()) {}

  // Finds the copies that an earlier agent left.
  io::Task<void> load();
  // Deletes moments and spares that are no longer used, or when the disk runs short, until `stop`.
  io::Task<void> run(std::stop_token stop);
  // The complete copies, by volumes::instance_key().
  const std::map<std::string, schema::MomentManifest>& complete_copies() const { return complete_; }

  // volumes::moment_request() makes the request. The error's code tells the cause:
  //   kTimeout      the pause would be too long
  //   kExhausted    the disk has no room for the moment
  //   kDenied       the volumes are larger than the request allows
  //   kNotFound     a volume is missing, or has been emptied
  io::Task<Result<Moment>> take(schema::MomentRequest request, std::stop_token stop);
  // The same, but if the request's pause is too short it takes a longer one, and gives the tasks an event for that.
  io::Task<Result<Moment>> take_for_backup(schema::MomentRequest request, std::stop_token stop);

  // Reads the manifest of the complete copy from the disk. kNotFound: there is none. kCorrupt: it is damaged.
  io::Task<Result<schema::MomentManifest>> inspect(schema::InstanceName instance, std::stop_token stop);

  // Gives a directory in which the caller puts a moment's files, with its manifest.
  io::Task<Result<Filling>> begin_fill(schema::InstanceName instance, Base base, std::stop_token stop);
  // Syncs that directory and makes it the instance's complete copy. Returns its manifest.
  io::Task<Result<schema::MomentManifest>> complete_fill(Filling filling, std::stop_token stop);

  // Copies the complete copy into the node's own volumes, and returns where they are. Dynamic and
  // configured volumes must exist. kExists: one has other files and `files` is kKeep, or a task runs on it. It may be
  // repeated under the same `id`, also after a crash.
  io::Task<Result<std::vector<schema::HomeData>>> install(schema::InstanceName instance, std::string id, Files files,
                                                          std::stop_token stop);
  // Makes `path`, which a move is about to fill, equal to this node's standby copy of that volume, if it has one.
  io::Task<Result<>> seed(std::string space, schema::HomeData data, std::string path, std::stop_token stop);
  // Deletes all that the node has of the instance, except its volumes.
  io::Task<Result<>> discard(schema::InstanceName instance, std::stop_token stop);

  std::string root() const { return node_.settings.volumes_dir + "/.copies"; }
  // For all blocking calls on the directories of a Moment or a Filling.
  io::HangGuard& disk_of(const schema::InstanceName& instance) { return disk_of(directory_of(instance)); }
  // For the passes over the directory of a Moment or a Filling.
  std::shared_ptr<volumes::DigestCache> digests_of(const std::string& tree);

 private:
  struct Stage;

  std::string directory_of(const schema::InstanceName& instance) const;
  io::Task<Result<>> take_into(Moment& moment, schema::MomentRequest request, int max_tries, std::stop_token stop);
  io::Task<Result<>> remove_interim(std::string directory, io::Deadline turn_deadline);
  void report_long_pause(const Moment& moment, Duration usual);
  io::Task<Result<Duration>> finish_paused(std::shared_ptr<Stage> stage, Duration limit, std::stop_token stop);
  io::HangGuard& disk_of(const std::string& directory);
  void forget_tree(const std::string& tree);
  void note_use(const std::string& directory);
  io::Task<void> remove_work_files(std::string directory, std::stop_token stop);
  void set_complete(const std::string& key, std::optional<schema::MomentManifest> manifest);

  VolumeHost& host_;
  NodeLink& node_;
  PathUses& uses_;
  volumes::Turns moment_turns_{node_.loop};  // by the moment's directory
  std::map<std::string, std::shared_ptr<Stage>> stages_;  // likewise
  volumes::Turns pause_turns_{node_.loop}, copy_turns_{node_.loop};  // by the instance's directory
  std::map<std::string, io::HangGuard> disks_;  // likewise
  std::map<std::string, MonoTime> used_;  // likewise, of those that may have a moment or a spare
  std::map<std::string, schema::MomentManifest> complete_;
  std::map<std::string, std::shared_ptr<volumes::DigestCache>> digests_;  // by the directory of a moment or spare
  io::Event has_files_{node_.loop};
};

}  // namespace steppe::client
