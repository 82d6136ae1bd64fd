#include "agent/server/backups/repository_access.h"

#include <algorithm>
#include <array>
#include <format>

#include "agent/server/snapshots/saving.h"
#include "agent/volumes/restic/repository.h"

namespace steppe::server {
namespace {

constexpr std::array<std::string_view, 5> kObjectTypes{"data", "index", "keys", "locks", "snapshots"};
constexpr size_t kMaxUploads = 4, kMaxLocks = 16, kObjectsPerPage = 20'000;
constexpr size_t kUploadSlice = 256 << 10;

io::Task<Result<std::string>> next_slice(std::shared_ptr<std::string_view> rest) {
  const std::string_view slice = rest->substr(0, kUploadSlice);
  rest->remove_prefix(slice.size());
  co_return std::string(slice);
}

// `content` outlives the source.
http::BodySource slices_of(const std::string& content) {
  return [rest = std::make_shared<std::string_view>(content)] { return next_slice(rest); };
}

io::Task<Result<SnapshotStore::File>> verified_file(const SnapshotStore& store, std::string file, std::string id,
                                                    const std::string& content) {
  STEPPE_CO_TRY(SnapshotStore::File described, co_await describe_file(store, std::move(file), slices_of(content)));
  if (!id.empty() && described.sha256 != id)
    co_return Error(Code::kCorrupt, std::format("the content of object {} has another SHA-256", id));
  co_return described;
}

}  // namespace

Result<std::string> RepositoryAccess::file_of(const Step& step) const {
  if (step.type() == "config" && step.name().empty()) return path_ + "/config";
  if (!std::ranges::contains(kObjectTypes, step.type()) || !restic::is_object_id(step.name()))
    return {Code::kInvalid, "a repository has no such object"};

  const std::string fan = step.type() == "data" ? step.name().substr(0, 2) + "/" : "";
  return std::format("{}/{}/{}{}", path_, step.type(), fan, step.name());
}

io::Task<Result<schema::BackupObjectReply>> RepositoryAccess::list(SnapshotStore& store, const Step& step) const {
  if (!std::ranges::contains(kObjectTypes, step.type()))
    co_return Error(Code::kInvalid, "a repository has no such list");
  STEPPE_CO_TRY(std::vector<SnapshotStore::File> files, co_await store.files_below(path_ + "/" + step.type()));
  std::erase_if(files, [&](const auto& file) { return !restic::is_object_id(file.name) || file.name <= step.name(); });
  std::ranges::sort(files, {}, &SnapshotStore::File::name);

  schema::BackupObjectReply page;
  page.set_more(files.size() > kObjectsPerPage);
  for (const SnapshotStore::File& file : std::span(files).first(std::min(files.size(), kObjectsPerPage))) {
    schema::BackupObject& object = *page.add_objects();
    object.set_name(file.name);
    object.set_size(file.size);
  }
  co_return page;
}

// A share may return while `restic init` runs. A second key or config would make the backups there unreadable.
io::Task<Result<>> RepositoryAccess::check_is_new(SnapshotStore& store, std::string written) const {
  constexpr std::array<std::string_view, 2> kNames{"config", restic::kSupersededConfig};
  for (const std::string_view name : kNames) {
    STEPPE_CO_TRY(const auto found,
                  co_await store.read(std::format("{}/{}", path_, name), 0, restic::kPieceBytes.count));
    if (found && found->bytes != written) co_return Error(Code::kDenied, "the repository exists already");
  }
  co_return Result<>();
}

io::Task<Result<>> RepositoryAccess::write(SnapshotStore& store, const Step& step, std::string file) {
  const bool opens_repository = step.type() == "config" || (step.type() == "keys" && rights_ != Rights::kAddKey);
  if (rights_ == Rights::kRead || (rights_ != Rights::kOwn && opens_repository))
    co_return Error(Code::kDenied, std::format("this run may not write {}", step.type()));
  if (step.size() > restic::kMaxObjectBytes.count || step.offset() > step.size() ||
      step.data().size() > step.size() - step.offset())
    co_return Error(Code::kInvalid, "the piece is outside its object, or the object is above 64 MiB");

  if (!uploads_.contains(file) && step.offset() > 0) {
    // The answer to the last piece may have been lost.
    STEPPE_CO_TRY(const auto stored, co_await store.read(file, 0, 1));
    if (stored && stored->file_size == step.size()) co_return Result<>();
  }
  if ((!uploads_.contains(file) && uploads_.size() >= kMaxUploads) || locks_.size() >= kMaxLocks)
    co_return Error(Code::kExhausted, "this run has too many unfinished objects or locks");

  std::string& pieces = uploads_[file];
  if (step.offset() > pieces.size()) co_return Error(Code::kNotFound, "an earlier piece of the object is missing");
  pieces.resize(step.offset());
  pieces += step.data();
  if (pieces.size() < step.size()) co_return Result<>();

  const std::string content = std::move(uploads_.extract(file).mapped());
  STEPPE_CO_TRY(const SnapshotStore::File verified, co_await verified_file(store, file, step.name(), content));
  if (rights_ != Rights::kOwn && step.type() == "snapshots") {
    if (!snapshot_id_.empty() && snapshot_id_ != step.name())
      co_return Error(Code::kDenied, "this run has written its snapshot already");
    snapshot_id_ = step.name();
    snapshot_ = content;
    co_return Result<>();
  }

  if (opens_repository) STEPPE_CO_TRY_VOID(co_await check_is_new(store, content));
  if (step.type() == "locks") locks_.insert(file);
  const Result<> stored = co_await store.put(verified, slices_of(content));
  // A full target must be pruned. The leader's own runs take turns without a lock.
  if (!stored.ok() && stored.error().code() == Code::kExhausted && rights_ == Rights::kOwn && step.type() == "locks")
    co_return Result<>();
  if (!stored.ok() && step.offset() > 0) uploads_[file] = content;  // for the repeat of this piece
  co_return stored;
}

io::Task<Result<schema::BackupObjectReply>> RepositoryAccess::handle(Step step, io::Deadline deadline) {
  if (closed_) co_return Error(Code::kDenied, "this run has ended");
  STEPPE_CO_TRY(const std::unique_ptr<SnapshotStore> store, open_(std::move(deadline)));
  if (step.verb() == Step::LIST) co_return co_await list(*store, step);

  STEPPE_CO_TRY(const std::string file, file_of(step));
  schema::BackupObjectReply reply;
  if (step.verb() == Step::WRITE) {
    STEPPE_CO_TRY_VOID(co_await write(*store, step, file));
    co_return reply;
  }

  const bool is_own_lock = locks_.contains(file) || (inherits_locks_ && step.type() == "locks");
  if (step.verb() == Step::REMOVE && (rights_ == Rights::kOwn || is_own_lock)) {
    STEPPE_CO_TRY_VOID(co_await store->remove(file));
    locks_.erase(file);
    co_return reply;
  }

  const bool reads = step.verb() == Step::READ;
  if (step.offset() > Bytes::gib(4).count) co_return Error(Code::kInvalid, "the offset is beyond any object");
  const uint64_t length = reads ? std::clamp<uint64_t>(step.size(), 1, restic::kPieceBytes.count) : 1;
  STEPPE_CO_TRY(auto range, co_await store->read(file, step.offset(), length));
  if (!range && step.type() == "config") {
    STEPPE_CO_TRY(range, co_await store->read(path_ + "/" + restic::kSupersededConfig, step.offset(), length));
  }
  // A removal that is repeated finds nothing.
  if (step.verb() == Step::REMOVE && range)
    co_return Error(Code::kDenied, std::format("this run may not remove {} {}", step.type(), step.name()));

  reply.set_missing(!range && step.verb() != Step::REMOVE);
  if (range) reply.set_size(range->file_size);
  if (range && reads) reply.set_data(std::move(range->bytes));
  read_bytes_ += reply.data().size();
  co_return reply;
}

io::Task<Result<std::string>> RepositoryAccess::publish(io::Deadline deadline) {
  if (snapshot_id_.empty()) co_return Error(Code::kCorrupt, "restic has written no snapshot");
  const std::string id = snapshot_id_, content = snapshot_;

  STEPPE_CO_TRY(const std::unique_ptr<SnapshotStore> store, open_(std::move(deadline)));
  STEPPE_CO_TRY(const SnapshotStore::File file,
                co_await verified_file(*store, path_ + "/snapshots/" + id, id, content));
  STEPPE_CO_TRY_VOID(co_await store->put(file, slices_of(content)));
  co_return id;
}

io::Task<Result<>> RepositoryAccess::rename(std::string from, std::string to, io::Deadline deadline) {
  STEPPE_CO_TRY(const std::unique_ptr<SnapshotStore> store, open_(std::move(deadline)));
  STEPPE_CO_TRY(const auto found, co_await store->read(path_ + "/" + from, 0, restic::kPieceBytes.count));
  if (!found) co_return Result<>();

  STEPPE_CO_TRY(const SnapshotStore::File file, co_await verified_file(*store, path_ + "/" + to, "", found->bytes));
  STEPPE_CO_TRY_VOID(co_await store->put(file, slices_of(found->bytes)));
  co_return co_await store->remove(path_ + "/" + from);
}

io::Task<Result<>> RepositoryAccess::mark_superseded(io::Deadline deadline) {
  return rename("config", restic::kSupersededConfig, std::move(deadline));
}

io::Task<Result<>> RepositoryAccess::unmark_superseded(io::Deadline deadline) {
  return rename(restic::kSupersededConfig, "config", std::move(deadline));
}

io::Task<Result<>> RepositoryAccess::close(io::Deadline deadline) {
  closed_ = true;
  uploads_.clear();
  if (locks_.empty()) co_return Result<>();

  STEPPE_CO_TRY(const std::unique_ptr<SnapshotStore> store, open_(std::move(deadline)));
  const std::set<std::string> left = std::exchange(locks_, {});
  for (const std::string& file : left) STEPPE_CO_TRY_VOID(co_await store->remove(file));
  co_return Result<>();
}

}  // namespace steppe::server
