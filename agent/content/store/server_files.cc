#include "agent/content/store/server_files.h"

#include <fcntl.h>
#include <linux/magic.h>
#include <sys/statfs.h>

#include <algorithm>
#include <format>

#include "agent/lib/content_names/content_names.h"
#include "agent/os/images/store_files.h"
#include "init/sys/bulk/pacer.h"

namespace steppe::content {
namespace {

using endpoint::Failure;
using endpoint::Outcome;

constexpr Bytes kLargestReserve = Bytes::gib(4);

// A namespace's name is a user's text, so it does not go into a path.
std::string prefix_of_owner(const std::string& owner) {
  return hex(upgrade::sha256(as_bytes(owner))).substr(0, 32) + ".";
}
std::string name_of(const ServerFiles::Upload& upload) { return prefix_of_owner(upload.owner) + upload.id; }

Failure unknown_upload() { return {404, Code::kNotFound, "the leader has no such upload: begin again"}; }

std::vector<kernel::DirectoryEntry> uploads_of(const kernel::Beneath& directory, const std::string& owner) {
  auto entries = directory.list("").value_or(std::vector<kernel::DirectoryEntry>());
  std::erase_if(entries, [prefix = prefix_of_owner(owner)](const auto& one) { return !one.name.starts_with(prefix); });
  return entries;
}

// After a restart of the agent this reads what has arrived before.
Result<> hash_rest(const kernel::Fd& file, upgrade::Sha256& hash, uint64_t& hashed) {
  STEPPE_TRY(const kernel::FileInfo info, kernel::stat_fd(file, "the upload"));
  while (hashed < info.size.count) {
    STEPPE_TRY(const std::string piece, images::read_piece(file, hashed, kPieceBytes));
    if (piece.empty()) return {Code::kIo, "the upload has become shorter"};
    hash.add(as_bytes(piece));
    hashed += piece.size();
  }
  return {};
}

}  // namespace

ServerFiles::ServerFiles(std::string directory)
    : directory_(std::move(directory)),
      store_(files_directory(directory_), images::Store::Keeps::kWhole, kMaxFile.count) {}

Result<kernel::Beneath> ServerFiles::uploads() { return images::open_directory(directory_ + "/uploads"); }

std::shared_ptr<ServerFiles::Hashed> ServerFiles::hashed(const std::string& name) {
  const std::lock_guard lock(mutex_);
  std::shared_ptr<Hashed>& state = hashed_[name];
  if (!state) state = std::make_shared<Hashed>();
  return state;
}

void ServerFiles::forget(const std::string& name) {
  const std::lock_guard lock(mutex_);
  hashed_.erase(name);
}

Outcome<uint64_t> ServerFiles::append(const Upload& upload, uint64_t offset, ByteView piece, Unknown unknown) {
  STEPPE_TRY(const kernel::Beneath directory, uploads());
  const std::string name = name_of(upload);
  if (!directory.stat(name).ok()) {
    if (unknown == Unknown::kRefuse) return unknown_upload();
    if (uploads_of(directory, upload.owner).size() >= kMaxUploadsOfOwner)
      return endpoint::too_many(
          std::format("{} uploads are under way: try again when one has ended", kMaxUploadsOfOwner));
  }

  const std::shared_ptr<Hashed> state = hashed(name);
  const std::lock_guard lock(state->mutex);
  if (state != hashed(name)) return unknown_upload();  // It was finished or cancelled meanwhile.
  STEPPE_TRY(const kernel::Fd file, directory.open(name, O_RDWR | O_CREAT | O_APPEND, 0600));
  STEPPE_TRY_VOID(hash_rest(file, state->hash, state->size));
  if (offset != state->size || piece.empty()) return state->size;

  STEPPE_TRY_VOID(bulk::write(file, "the upload", piece));
  state->hash.add(piece);
  state->size += piece.size();
  return state->size;
}

Outcome<Form> ServerFiles::finish(const Upload& upload, const std::string& digest) {
  STEPPE_TRY(const kernel::Beneath directory, uploads());
  const std::string name = name_of(upload);
  const std::shared_ptr<Hashed> state = hashed(name);
  const std::lock_guard lock(state->mutex);
  if (state != hashed(name)) return unknown_upload();

  const auto move_to_store = [&]() -> Outcome<Form> {
    const Result<kernel::Fd> file = directory.open_file(name);
    if (!file.ok()) return unknown_upload();
    STEPPE_TRY_VOID(hash_rest(*file, state->hash, state->size));
    STEPPE_TRY(const upgrade::Digest found, state->hash.finish());

    Form form{"sha256:" + hex(found), state->size};
    if (!digest.empty() && form.digest != digest)
      return endpoint::bad_request(
          std::format("the bytes that arrived have the digest {}, not {}", form.digest, digest));
    STEPPE_TRY_VOID(store_.adopt(directory, name, digits_of(form.digest)));
    return form;
  };
  const Outcome<Form> form = move_to_store();
  (void)directory.remove_tree(name);
  forget(name);
  return form;
}

void ServerFiles::cancel(const Upload& upload) {
  const std::string name = name_of(upload);
  const std::shared_ptr<Hashed> state = hashed(name);
  const std::lock_guard lock(state->mutex);
  if (const auto directory = uploads(); directory.ok()) (void)directory->remove_tree(name);
  forget(name);
}

Outcome<kernel::Fd> ServerFiles::open(const Upload& upload) {
  STEPPE_TRY(const kernel::Beneath directory, uploads());
  Result<kernel::Fd> file = directory.open_file(name_of(upload));
  if (!file.ok()) return unknown_upload();
  return *std::move(file);
}

Outcome<std::string> ServerFiles::take(const Upload& upload, Bytes limit) {
  STEPPE_TRY(const kernel::Beneath directory, uploads());
  Result<std::string> bytes = directory.read(name_of(upload), limit);
  cancel(upload);

  if (bytes.ok()) return *std::move(bytes);
  if (bytes.error().code() != Code::kExhausted) return unknown_upload();
  return endpoint::too_large(std::format("it may have {} MiB at most", limit.count >> 20));
}

Outcome<Form> ServerFiles::put(ByteView bytes) {
  Form form{"sha256:" + hex(upgrade::sha256(bytes)), bytes.size()};
  if (!bytes.empty()) {
    STEPPE_TRY_VOID(store_.write(digits_of(form.digest), 0, bytes.size(), bytes));
    if (store_.find(digits_of(form.digest)).ok()) return form;

    // A power cut has left a part of it.
    store_.remove(digits_of(form.digest));
    STEPPE_TRY_VOID(store_.write(digits_of(form.digest), 0, bytes.size(), bytes));
    return form;
  }

  const Upload nothing{.id = digits_of(form.digest)};
  STEPPE_TRY_VOID(append(nothing, 0, {}, Unknown::kBegin));
  return finish(nothing, form.digest);
}

std::vector<ServerFiles::Unfinished> ServerFiles::unfinished(const std::vector<std::string>& owners) {
  const Result<kernel::Beneath> directory = kernel::Beneath::at(directory_ + "/uploads");
  if (!directory.ok()) return {};
  std::map<std::string, std::string> by_prefix;
  for (const std::string& owner : owners) by_prefix[prefix_of_owner(owner)] = owner;

  std::vector<Unfinished> all;
  for (const auto& entry : directory->list("").value_or(std::vector<kernel::DirectoryEntry>())) {
    const size_t id = entry.name.find('.') + 1;
    const auto owner = by_prefix.find(entry.name.substr(0, id));
    if (owner == by_prefix.end()) continue;
    if (const Result<kernel::FileInfo> info = directory->stat(entry.name); info.ok())
      all.push_back({{owner->second, entry.name.substr(id)}, info->size.count, WallTime{info->modified_ns}});
  }
  std::ranges::stable_sort(all, {}, [](const Unfinished& one) { return one.written.unix_ns; });
  return all;
}

void ServerFiles::remove_old_uploads(WallTime now) {
  const Result<kernel::Beneath> directory = kernel::Beneath::at(directory_ + "/uploads");
  if (!directory.ok()) return;

  for (const auto& entry : directory->list("").value_or(std::vector<kernel::DirectoryEntry>())) {
    const std::shared_ptr<Hashed> state = hashed(entry.name);
    const std::lock_guard lock(state->mutex);
    const Result<kernel::FileInfo> info = directory->stat(entry.name);
    if (info.ok() && now - WallTime{info->modified_ns} < kUploadKept) continue;

    (void)directory->remove_tree(entry.name);
    forget(entry.name);
  }
}

Result<uint64_t> ServerFiles::room() {
  STEPPE_TRY_VOID(uploads());
  STEPPE_TRY(const kernel::FileSystemUsage usage, images::usage_of(directory_));
  const uint64_t reserve = std::clamp(usage.total / 10, images::Store::kLeftFree, kLargestReserve.count);
  return usage.available - std::min(usage.available, reserve);
}

bool ServerFiles::is_in_memory() const {
  struct statfs about{};
  const std::string parent = directory_.substr(0, directory_.rfind('/'));
  return ::statfs(parent.c_str(), &about) == 0 && (about.f_type == TMPFS_MAGIC || about.f_type == RAMFS_MAGIC);
}

}  // namespace steppe::content
