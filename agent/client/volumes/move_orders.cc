#include "agent/client/volumes/move_orders.h"

#include <sys/stat.h>

#include <fcntl.h>
#include <linux/magic.h>
#include <sys/vfs.h>
#include <unistd.h>

#include <filesystem>
#include <format>

#include "agent/client/volumes/copy_rules.h"
#include "agent/client/volumes/data_paths.h"
#include "agent/model/group_data.h"
#include "agent/schema/alloc.pb.h"
#include "agent/volumes/archive/attributes.h"
#include "agent/volumes/archive/replacement.h"
#include "agent/volumes/offers.h"
#include "agent/volumes/rows.h"
#include "init/base/text.h"
#include "init/sys/bulk/priority.h"
#include "init/sys/bulk/tree_sync.h"
#include "init/sys/kernel/file_access.h"
#include "init/sys/kernel/host_file.h"

namespace steppe::client {

using volumes::CopyState;

namespace {

constexpr Duration kCopySweepPeriod = std::chrono::seconds(5), kPassLifetime = std::chrono::minutes(5);

std::string parent_of_copy(const std::string& path) { return std::filesystem::path(path).parent_path(); }

// (blocks) If the parent of a recorded copy is missing too, its disk may only be away.
Result<CopyState> look_at_copy(const std::string& path, bool recorded) {
  if (recorded) STEPPE_TRY_VOID(kernel::Beneath::at(parent_of_copy(path)));
  std::error_code ignored;  // Opening it says what is wrong.
  if (std::filesystem::exists(path, ignored) && !std::filesystem::is_directory(path, ignored)) return CopyState::kLive;

  const Result<kernel::Beneath> volume = kernel::Beneath::at(path);
  if (!volume.ok() && volume.error().code() == Code::kNotFound) return CopyState::kMissing;
  if (!volume.ok()) return volume.error();

  STEPPE_TRY(const bool has_data, volumes::has_volume_data(*volume));
  return has_data ? CopyState::kLive : CopyState::kEmpty;
}

// (blocks) Returns the room that a node needs for itself on this disk.
Result<uint64_t> disk_reserve(const std::string& path) {
  STEPPE_TRY(const kernel::Fd directory, kernel::open_host(path, O_PATH));
  STEPPE_TRY(const kernel::FileSystemUsage disk, kernel::file_system_usage(directory));
  return std::min(disk.total / 20, Bytes::gib(1).count);
}

// (blocks) On a share, the two ends of a move could be one directory.
Result<> check_not_shared(const std::string& path) {
  struct statfs fs{};
  if (::statfs(path.c_str(), &fs) != 0) return Error::from_errno(errno, "look at " + path);
  for (const uint32_t shared : std::initializer_list<uint32_t>{NFS_SUPER_MAGIC, CIFS_SUPER_MAGIC, SMB2_SUPER_MAGIC,
                                                               CEPH_SUPER_MAGIC, FUSE_SUPER_MAGIC, V9FS_MAGIC}) {
    if (static_cast<uint32_t>(fs.f_type) == shared) return {Code::kUnsupported, path + " is on a network file system"};
  }
  return {};
}

// (blocks) It syncs, because a part of the files must not outlive their record. A directory may be a mount point.
Result<> remove_rowless_copy(const std::string& kind, const std::string& path) {
  STEPPE_TRY(const kernel::Beneath parent, kernel::Beneath::at(parent_of_copy(path)));
  if (kind == model::kNamedVolume) {
    STEPPE_TRY_VOID(parent.remove_tree(path.substr(path.rfind('/') + 1)));
    return bulk::sync_names(parent);
  }

  STEPPE_TRY(const kernel::Beneath volume, kernel::Beneath::at(path));
  STEPPE_TRY(const auto entries, volume.list("", volumes::kMostFiles));
  for (const kernel::DirectoryEntry& entry : entries) {
    if (volumes::is_volume_data(entry.name)) STEPPE_TRY_VOID(volume.remove_tree(entry.name));
  }
  STEPPE_TRY_VOID(bulk::sync_names(volume));
  if (kind == model::kHostPath) (void)::rmdir(path.c_str());
  return {};
}

}  // namespace

Result<schema::MoveAnswer> MoveOrders::Pass::step(const schema::MoveOrder& order, const std::string& path,
                                                  CopyState state) {
  namespace verbs = volumes::order;
  const auto writers = order.move().stopping() ? volumes::Writers::kStopped : volumes::Writers::kRunning;
  const std::string& verb = order.verb();
  schema::MoveAnswer answer;

  if (verb == verbs::kBeginPass && state == CopyState::kIncoming) {
    STEPPE_TRY(target, volumes::MirrorTarget::begin(path, writers, {order.disk_bytes()}, order.files(), digests));
  } else if (verb == verbs::kBeginPass) {
    std::error_code ignored;
    if (std::filesystem::is_regular_file(path, ignored)) {
      return Error(Code::kUnsupported,
                   path + " is a file, and only a directory can move: bind its directory, or mount it read-only");
    }

    STEPPE_TRY(source, volumes::MirrorSource::begin(path, writers, digests));
    answer.set_content_bytes(source->listing().content_bytes);
    answer.set_disk_bytes(source->listing().disk_bytes);
    answer.set_files(source->listing().files.size());
    for (const std::string& device : source->listing().left_out) answer.add_skipped_files(to_utf8(device));
    if (struct stat root{}; ::stat(path.c_str(), &root) == 0) answer.set_root_inode(root.st_ino);
  } else if (verb == verbs::kDescribe && source) {
    STEPPE_TRY(*answer.mutable_batch(), source->describe());
  } else if (verb == verbs::kRead && source) {
    STEPPE_TRY(*answer.mutable_batch(), source->read(order.batch()));
  } else if (verb == verbs::kCompare && target) {
    STEPPE_TRY(*answer.mutable_batch(), target->compare(order.batch()));
  } else if (verb == verbs::kWrite && target) {
    STEPPE_TRY_VOID(target->write(order.batch()));
  } else {
    return Error(Code::kUnavailable, "the copy has not begun");
  }
  return answer;
}

MoveOrders::Work& MoveOrders::work_on(const std::string& key) {
  return work_.try_emplace(key, Work{io::HangGuard(node_.loop)}).first->second;
}

io::Task<Result<std::string>> MoveOrders::rowless_path(const schema::VolumeMove& move, io::Deadline deadline) {
  // A move that has begun ends where it began, whatever the node's configuration says by now.
  const std::string key = volumes::copy_attribute(move);
  const auto record = records_.all().find(key);
  if (record != records_.all().end() && !move.kind().empty() && record->second.move().id() == move.id())
    co_return record->second.path();

  schema::HomeData data;
  data.set_kind(volumes::moved_kind(move));
  data.set_name(move.name());
  STEPPE_CO_TRY(std::string path, data_path(node_, move.space(), data));
  const auto* offer = volumes::find_offer(*node_.client->context.node, move.space(), move.name());
  if (data.kind() == model::kHostVolume && !offer->id().empty())
    co_return Error(Code::kDenied, std::format("its volume {} is a dynamic one", move.name()));
  if (data.kind() != model::kHostPath) co_return path;

  auto resolve = [settings = node_.settings, path] { return resolve_host_path(settings, path); };
  co_return co_await work_on(key).disk.run(std::move(resolve), std::move(deadline));
}

// The caller has the volume's turn. The record of a volume that is gone is dropped.
io::Task<Result<MoveOrders::Copy>> MoveOrders::find(schema::VolumeMove move, io::Deadline deadline) {
  const auto own_id = [this](const schema::VolumeMove& one) {
    return one.source_node_id() == node_.client->context.node->id() ? one.source_id() : one.target_id();
  };
  Copy copy{records_.key_of(move)};
  copy.kind = volumes::moved_kind(move);
  const auto& records = records_.all();

  if (move.named()) {
    const Result<std::string> path = co_await rowless_path(move, deadline);
    if (!path.ok()) {
      const Code code = path.error().code();
      if (code != Code::kDenied && code != Code::kNotFound) co_return path.error();
      copy.allowed = Error(Code::kInvalid, path.error().message());
      co_return copy;
    }
    copy.path = *path;
  } else {
    STEPPE_CO_TRY(copy.dynamic, host_volumes_.find(move.space(), move.name()));
    const std::string id = copy.dynamic ? copy.dynamic->id() : "";
    if (records.contains(copy.key) && own_id(records.at(copy.key).move()) != id)
      STEPPE_CO_TRY_VOID(co_await records_.forget(copy.key));
    if (!copy.dynamic || own_id(move) != id) co_return copy;
    copy.path = copy.dynamic->host_path();
  }

  const bool recorded = records.contains(copy.key);
  STEPPE_CO_TRY(copy.state,
                co_await work_on(copy.key).disk.run(std::bind_front(look_at_copy, copy.path, recorded), deadline));
  if (copy.state == CopyState::kMissing && copy.kind == model::kHostVolume)
    co_return Error(Code::kUnavailable, std::format("volume {} is not available on the node", move.name()));

  if (copy.state == CopyState::kMissing) STEPPE_CO_TRY_VOID(co_await records_.forget(copy.key));
  else if (recorded && move.target_node_id() == node_.client->context.node->id())
    copy.state = state_for_target(records.at(copy.key), move);
  else if (recorded) copy.state = state_for_move(records.at(copy.key), move.id());
  co_return copy;
}

// Answers with all records, and with the dynamic volume that the order names.
io::Task<Result<>> MoveOrders::list(const schema::MoveOrder& order, schema::MoveAnswer& answer, io::Deadline deadline) {
  for (const auto& [key, record] : records_.all()) *answer.add_records() = record;
  STEPPE_CO_TRY(std::optional<schema::HostVolume> volume,
                host_volumes_.find(order.move().space(), order.move().name()));
  if (!volume) co_return Result<>();

  schema::VolumeMove asked = order.move();
  asked.set_target_id(volume->id());
  asked.set_space(volume->namespace_());
  const auto record = records_.all().find(records_.key_of(asked));
  if (record != records_.all().end()) asked.set_id(record->second.move().id());
  STEPPE_CO_TRY(const Copy copy, co_await find(std::move(asked), std::move(deadline)));

  // A move may have made the volume and ended before its first order.
  const bool never_filled = copy.state == CopyState::kEmpty && volume->state() == volumes::kIncoming;
  answer.set_state(volumes::name_of(never_filled ? CopyState::kIncoming : copy.state));
  answer.set_volume(volume->SerializeAsString());
  co_return Result<>();
}

io::Task<Result<>> MoveOrders::receive(const Copy& copy, schema::CopyRecord record, io::Deadline deadline) {
  STEPPE_CO_TRY_VOID(records_.check_not_reserved(copy.path));

  // Tasks are kept off before the last look, so that none can have written to what is recorded as incoming.
  const CopyRecords::Reservation reserved = records_.reserve(record);
  STEPPE_CO_TRY_VOID(uses_.check_unused(copy.path, PathUse::Reach::kInside));

  io::HangGuard& disk = work_on(copy.key).disk;
  auto prepare = [settings = node_.settings, kind = copy.kind, path = copy.path,
                  may_be_shared = !record.move().kind().empty()]() -> Result<CopyState> {
    STEPPE_TRY_VOID(make_data_directory(settings, kind, path));
    if (may_be_shared) STEPPE_TRY_VOID(check_not_shared(path));
    return look_at_copy(path, false);
  };
  STEPPE_CO_TRY(const CopyState state, co_await disk.run(std::move(prepare), deadline));
  if (state != CopyState::kEmpty && copy.state != CopyState::kBase)
    co_return Error(Code::kExists, "it has a volume of this name with files in it");
  STEPPE_CO_TRY_VOID(co_await records_.store(record));
  if (state != CopyState::kEmpty || !seeder_) co_return Result<>();

  schema::HomeData data;
  data.set_kind(copy.kind);
  data.set_name(record.move().name());
  const Result<> seeded = co_await seeder_(record.move().space(), data, copy.path, deadline.stop);
  if (!seeded.ok())
    node_.logger.warn("a move cannot start from the standby copy", {{"path", copy.path}, {"error", seeded.error()}});
  co_return Result<>();
}

io::Task<Result<>> MoveOrders::discard(const Copy& copy, io::Deadline deadline) {
  // The users of an incoming copy are all waiting to start.
  if (copy.state != CopyState::kIncoming) STEPPE_CO_TRY_VOID(uses_.check_unused(copy.path, PathUse::Reach::kInside));

  if (copy.dynamic) STEPPE_CO_TRY_VOID(co_await host_volumes_.remove(*copy.dynamic, deadline));
  else
    STEPPE_CO_TRY_VOID(
        co_await work_on(copy.key).disk.run(std::bind_front(remove_rowless_copy, copy.kind, copy.path), deadline));
  co_return co_await records_.forget(copy.key);
}

io::Task<Result<>> MoveOrders::change(const Copy& copy, const schema::VolumeMove& move, CopyState to,
                                      io::Deadline deadline) {
  work_on(copy.key).pass.reset();
  if (to == CopyState::kLive) co_return co_await records_.forget(copy.key);
  STEPPE_CO_TRY_VOID(transfers_.check_no_import(copy.path));
  if (to == CopyState::kMissing) co_return co_await discard(copy, std::move(deadline));

  schema::CopyRecord record;
  record.set_state(volumes::name_of(to));
  record.set_path(copy.path);
  *record.mutable_move() = move;
  if (to == CopyState::kIncoming) co_return co_await receive(copy, std::move(record), std::move(deadline));
  co_return co_await records_.store(std::move(record));
}

io::Task<Result<schema::MoveAnswer>> MoveOrders::mirror(const Copy& copy, const schema::MoveOrder& order,
                                                        io::Deadline deadline) {
  Work& work = work_on(copy.key);
  schema::MoveOrder step = order;
  if (order.verb() == volumes::order::kBeginPass) {
    STEPPE_CO_TRY_VOID(transfers_.check_no_import(copy.path));
    if (copy.state == CopyState::kFrozen) {
      const Result<> unused = uses_.check_unused(copy.path, PathUse::Reach::kInside);
      if (!unused.ok()) co_return Error(Code::kUnavailable, unused.error().message());
    }

    const bool shares_disk = !copy.dynamic || copy.dynamic->capacity_bytes() == 0;
    if (copy.state == CopyState::kIncoming && shares_disk && !order.move().stopping()) {
      STEPPE_CO_TRY(const uint64_t reserve, co_await work.disk.run(std::bind_front(disk_reserve, copy.path), deadline));
      step.set_disk_bytes(order.disk_bytes() + reserve);
    }
    work.pass = std::make_shared<Pass>(order.pass_id());
  }
  if (!work.pass || work.pass->id != order.pass_id()) co_return Error(Code::kUnavailable, "the copy was interrupted");

  work.used = node_.loop.now();
  auto take_step = std::bind_front(&Pass::step, work.pass, std::move(step), copy.path, copy.state);
  co_return co_await work.disk.run(bulk::at_low_priority(std::move(take_step)), std::move(deadline));
}

Result<> MoveOrders::download(const schema::MoveOrder& order, schema::MoveAnswer& answer) const {
  constexpr int64_t kLongestKeepMs = 7LL * 24 * 3600 * 1000;
  const Duration keep = std::chrono::milliseconds(std::clamp<int64_t>(order.keep_ms(), 0, kLongestKeepMs));

  answer.set_downloaded(true);
  for (const std::string& encoded : order.allocs()) {
    schema::Allocation alloc;
    if (!alloc.ParseFromString(encoded) || !Uuid::parse(alloc.id()).ok())
      return {Code::kInvalid, "an allocation of the order is damaged"};

    // The leader would wait for a registry that is down.
    const Result<bool> done = node_.client->download_ahead(alloc, keep);
    if (!done.ok()) return {Code::kInvalid, done.error().message()};
    if (!*done) answer.set_downloaded(false);
  }
  return {};
}

io::Task<Result<>> MoveOrders::obey(const schema::MoveOrder& order, schema::MoveAnswer& answer, io::Deadline deadline) {
  if (order.verb() == volumes::order::kDownload) co_return download(order, answer);

  STEPPE_CO_TRY(const auto turn, co_await turns_.take(volumes::copy_attribute(order.move()), deadline));
  ordered_.set();
  if (order.verb() == volumes::order::kList) co_return co_await list(order, answer, deadline);

  STEPPE_CO_TRY(const Copy copy, co_await find(order.move(), deadline));
  if (order.verb() == volumes::order::kReceive) STEPPE_CO_TRY_VOID(Result<>(copy.allowed));
  STEPPE_CO_TRY(const CopyState after, state_after(copy.state, order));
  if (!order.pass_id().empty()) {
    STEPPE_CO_TRY(answer, co_await mirror(copy, order, deadline));
    co_return Result<>();
  }

  answer.set_state(volumes::name_of(after));
  if (copy.path.empty()) co_return Result<>();
  co_await uses_.resolve_links({copy.path}, deadline.stop);
  if (after != copy.state) STEPPE_CO_TRY_VOID(co_await change(copy, order.move(), after, deadline));

  STEPPE_CO_TRY(const auto users, uses_.users_of(copy.path, PathUse::Reach::kInside));
  answer.mutable_user_ids()->Add(users.begin(), users.end());
  co_return Result<>();
}

io::Task<void> MoveOrders::run(std::stop_token stop) {
  while ((co_await io::sleep_for(node_.loop, kCopySweepPeriod, stop)).ok()) {
    ordered_.reset();
    for (const auto& [key, record] : std::map(records_.all())) {
      const io::Deadline deadline = io::Deadline::in(node_.loop, kCopySweepPeriod, stop);
      const auto turn = co_await turns_.take(volumes::copy_attribute(record.move()), deadline);
      if (!turn.ok() || !records_.all().contains(key)) continue;

      (void)co_await find(records_.all().at(key).move(), deadline);  // The next round tries again.
      co_await records_.save_again(key);
    }

    bool passes = false;
    for (auto& [key, work] : work_) {
      if (node_.loop.now() - work.used > kPassLifetime) work.pass.reset();
      passes = passes || work.pass;
    }
    if (!passes && records_.all().empty()) (void)co_await ordered_.wait({.stop = stop});
  }
}

}  // namespace steppe::client
