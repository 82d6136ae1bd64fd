#pragma once

#include <map>
#include <memory>
#include <string>

#include "agent/client/standby/copy_files.h"
#include "agent/client/volumes/path_uses.h"
#include "agent/client/volumes/volume_host.h"
#include "agent/schema/backups.pb.h"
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
//   spare     the next copy: the one before that, which a refresh or a restore fills
//   generations/NAME  earlier copies that are kept (generation_rules.h)
//
// On the home's node, the file `holder` is beside them (copy_holders.h). Each of the trees has a subdirectory for each volume and a manifest (agent/volumes/moment/manifest_file.h).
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
    copy_files::Origin origin = copy_files::Origin::kRefresh;
  };
  struct Installed {
    std::vector<schema::HomeData> places;
    std::vector<std::string> notes;
  };
  enum class Base : uint8_t { kEmpty, kCompleteCopy };

  explicit HomeCopies(VolumeHost& host) : host_(host), node_(host.link()), uses_(host.uses()) {}

  // Finds the copies that an earlier agent left, and keeps tasks off the volumes that it has half installed.
  io::Task<void> load();
  // Scrubs the copies, and deletes what has expired, is no longer used or crowds the disk, until `stop`.
  io::Task<void> run(std::stop_token stop);
  // The complete copies, by volumes::instance_key().
  const std::map<std::string, schema::MomentManifest>& complete_copies() const { return complete_; }
  // Adds the generations and the damage that the node has of the instance.
  void describe(const schema::InstanceName& instance, schema::StandbyAnswer& answer) const;

  // volumes::moment_request() makes the request. If the default pause is too short it takes a longer one, and gives the
  // tasks an event for that. The error's code tells the cause:
  //   kTimeout      the pause would be too long
  //   kExhausted    the disk has no room for the moment
  //   kDenied       a host path is larger than the request allows
  //   kNotFound     a volume is missing, or has lost its files
  io::Task<Result<Moment>> take(schema::MomentRequest request, std::stop_token stop);
  // The same, but it waits for a refresh that holds the moment.
  io::Task<Result<Moment>> take_for_backup(schema::MomentRequest request, std::stop_token stop);

  // Checks the copy that the order means. kNotFound: there is none. kCorrupt: it is damaged. kDenied: it is partial, and
  // the order is of a failover that does not accept that.
  io::Task<Result<schema::MomentManifest>> inspect(schema::StandbyOrder order, std::stop_token stop);

  // Tells whether the directory of this name has a complete copy from that node, of which no installation has begun.
  io::Task<bool> has_unused_copy(std::string name, std::string home_node_id, std::stop_token stop);

  // Gives a directory in which the caller puts a moment's files, with its manifest.
  io::Task<Result<Filling>> begin_fill(schema::InstanceName instance, Base base, std::stop_token stop);
  // Syncs that directory and makes it the instance's complete copy. Returns its manifest.
  io::Task<Result<schema::MomentManifest>> complete_fill(Filling filling, std::stop_token stop);

  // Checks that copy, and puts it into the node's own volumes (installation.h). Dynamic and configured volumes must exist.
  // kExists: one has files that the order does not replace, or a task runs on it. The order may be repeated, also after
  // a crash.
  io::Task<Result<Installed>> install(schema::StandbyOrder order, std::stop_token stop);
  // Makes `path`, which a move is about to fill, equal to this node's standby copy of that volume, if it has one.
  io::Task<Result<>> seed(std::string space, schema::HomeData data, std::string path, std::stop_token stop);
  // Deletes all that the node has of the instance, except its volumes and, unless the order says so, its generations.
  io::Task<Result<>> discard(schema::StandbyOrder order, std::stop_token stop);

  std::string root() const { return node_.settings.volumes_dir + "/.copies"; }
  std::string directory_of(const schema::InstanceName& instance) const;
  // For all blocking calls on the directories of a Moment or a Filling.
  io::HangGuard& disk_of(const schema::InstanceName& instance) { return disk_of(directory_of(instance)); }
  // For the passes over the directory of a Moment or a Filling.
  std::shared_ptr<volumes::DigestCache> digests_of(const std::string& tree);

 private:
  struct Stage;
  struct Found;
  struct Kept {
    Generations generations;
    std::string damage;  // of the complete copy
    std::string checked_for;  // the id of the failover for which all checksums were compared
    uint64_t scrub_part = 0;
    MonoTime scrub_at = {};
  };
  using Reservations = std::vector<std::shared_ptr<const schema::CopyRecord>>;

  io::Task<Result<>> take_into(Moment& moment, schema::MomentRequest request, int max_tries, std::stop_token stop);
  io::Task<Result<>> take_with_any_pause(Moment& moment, schema::MomentRequest request, std::stop_token stop);
  io::Task<Result<>> remove_interim(std::string directory, io::Deadline turn_deadline);
  void report_long_pause(const Moment& moment, Duration usual);
  io::Task<Result<Duration>> finish_paused(std::shared_ptr<Stage> stage, Duration limit, std::stop_token stop);
  io::HangGuard& disk_of(const std::string& directory);
  void forget_tree(const std::string& tree);
  void note_use(const std::string& directory);
  io::Task<void> remove_work_files(std::string directory, std::stop_token stop);
  io::Task<void> attend(std::string directory, std::stop_token stop);
  void note_found(const std::string& directory, const Found& found);

  // The caller has the directory's turn for copies.
  io::Task<void> reload(std::string directory);
  io::Task<void> scrub_and_expire(std::string directory, std::stop_token stop);
  io::Task<Result<>> settle(std::string directory);
  io::Task<Result<copy_files::Copy>> checked_copy(schema::StandbyOrder order, std::stop_token stop);

  VolumeHost& host_;
  NodeLink& node_;
  PathUses& uses_;
  volumes::Turns moment_turns_{node_.loop};  // by the moment's directory
  std::map<std::string, std::shared_ptr<Stage>> stages_;  // likewise
  volumes::Turns pause_turns_{node_.loop}, copy_turns_{node_.loop};  // by the instance's directory
  std::map<std::string, io::HangGuard> disks_;  // likewise
  std::map<std::string, MonoTime> used_;  // likewise, of those that may have a moment or a next copy
  std::map<std::string, schema::MomentManifest> complete_;
  std::map<std::string, std::shared_ptr<volumes::DigestCache>> digests_;  // by the directory of a moment or a next copy
  std::map<std::string, Kept> kept_;  // by the instance's directory, of those with a copy or a generation
  std::map<std::string, Reservations> unsettled_;  // likewise: the volumes of an installation
  io::Event has_files_{node_.loop};
};

}  // namespace steppe::client
