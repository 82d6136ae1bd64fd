#include "agent/os/images/store.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <format>

#include "agent/os/images/store_files.h"
#include "init/base/assert.h"
#include "init/sys/bulk/pacer.h"
#include "init/sys/kernel/host_file.h"

namespace steppe::images {

using endpoint::bad_request;
using endpoint::Failure;
using endpoint::Outcome;
using kernel::Beneath;

namespace {

// All but what belongs to these digests; "" is none.
Result<> remove_others(const Beneath& directory, std::string_view digest, std::string_view keep) {
  STEPPE_TRY(const std::vector<kernel::DirectoryEntry> entries, directory.list(""));
  for (const kernel::DirectoryEntry& entry : entries)
    if (!entry.name.starts_with(digest) && (keep.empty() || !entry.name.starts_with(keep)))
      STEPPE_TRY_VOID(directory.remove_tree(entry.name));
  return {};
}

// A file under its digest is never checked again: its bytes are on the disk before its name is.
Result<> give_name(const Beneath& from, const std::string& part, const Beneath& directory, const std::string& digest) {
  STEPPE_TRY(const kernel::Fd file, from.open_file(part));
  STEPPE_TRY(const uint64_t size, size_of(from, part));
  STEPPE_TRY_VOID(bulk::write_out(file, part, 0, size));
  if (fdatasync(file.get()) != 0) return Error::from_errno(errno, "fdatasync " + part);
  STEPPE_TRY_VOID(from.move(part, directory, digest));
  return sync_directory(directory);
}

// It does not append, since a node may just have linked its whole download here.
Outcome<> write_piece(const Beneath& directory, const std::string& part, uint64_t offset, ByteView data,
                      Store::Keeps keeps) {
  STEPPE_TRY(kernel::Fd file, directory.open(part, O_WRONLY | O_CREAT, 0600));
  if (lseek(file.get(), static_cast<off_t>(offset), SEEK_SET) < 0) return Error::from_errno(errno, "write " + part);
  STEPPE_TRY_VOID(bulk::write(file, part, data));
  if (keeps == Store::Keeps::kAll && fdatasync(file.get()) != 0) return Error::from_errno(errno, "fdatasync " + part);
  STEPPE_TRY_VOID(file.close());
  return {};
}

Outcome<> verify_and_name(const Beneath& directory, const std::string& part, const std::string& digest) {
  STEPPE_TRY(const std::string found, digest_of(directory, part));
  if (found != digest) {
    STEPPE_TRY_VOID(directory.remove_tree(part));
    return bad_request(std::format("the bytes that arrived have the digest {}, not {}: begin again", found, digest));
  }
  STEPPE_TRY_VOID(give_name(directory, part, directory, digest));
  return {};
}

}  // namespace

bool is_digest(std::string_view text) {
  return text.size() == 64 &&
         std::ranges::all_of(text, [](char c) { return (c >= '0' && c <= '9') || (c >= 'a' && c <= 'f'); });
}

Outcome<uint64_t> Store::write(const std::string& digest, uint64_t offset, uint64_t size, ByteView data,
                               const std::string& keep) {
  if (!is_digest(digest) || (!keep.empty() && !is_digest(keep)))
    return bad_request("an image is named by its SHA-256: 64 hexadecimal digits in lower case");
  if (size == 0 || size > max_file_)
    return bad_request(std::format("size {}: an image has 1 to {} bytes", size, max_file_));
  if (offset > size || data.size() > size - offset)
    return bad_request(std::format("{} bytes from {} on reach past the image's {}", data.size(), offset, size));
  std::unique_lock lock(mutex_);
  checked_.wait(lock, [&] { return !checking_.contains(digest); });
  STEPPE_TRY(const Beneath directory, open_directory(directory_));
  STEPPE_TRY(const uint64_t whole, size_of(directory, digest));
  if (whole == size) return size;
  if (keeps_ == Keeps::kLast) STEPPE_TRY_VOID(remove_others(directory, digest, keep));
  const std::string part = digest + ".part";
  STEPPE_TRY_VOID(directory.remove_tree(digest + ".draft"));  // A power cut may have left one.
  STEPPE_TRY(uint64_t have, size_of(directory, part));
  if (have > size) {  // begun with another size
    STEPPE_TRY_VOID(directory.remove_tree(part));
    have = 0;
  }
  // One that is whole already was cut off before it had its name.
  if (have == size) data = {};
  else if (offset != have || data.empty()) return have;
  if (have == 0) STEPPE_TRY_VOID(check_room(directory_, size));
  have += data.size();

  // A store of all files goes on serving the others. One that keeps the last could lose this file meanwhile.
  checking_.insert(digest);
  if (keeps_ != Keeps::kLast) lock.unlock();
  Outcome<> written = write_piece(directory, part, offset, data, keeps_);
  if (written.ok() && have == size) written = verify_and_name(directory, part, digest);
  if (!lock.owns_lock()) lock.lock();
  checking_.erase(digest);
  checked_.notify_all();

  STEPPE_TRY_VOID(written);
  return have;
}

Outcome<> Store::adopt(const Beneath& from, const std::string& name, const std::string& digest) {
  STEPPE_ASSERT(is_digest(digest));
  STEPPE_TRY(const Beneath directory, open_directory(directory_));
  STEPPE_TRY_VOID(give_name(from, name, directory, digest));
  return {};
}

Outcome<std::optional<Store::Place>> Store::begin(const std::string& digest) {
  if (!is_digest(digest)) return bad_request("an image is named by its SHA-256: 64 hexadecimal digits in lower case");
  const std::lock_guard lock(mutex_);
  STEPPE_TRY(Beneath directory, open_directory(directory_));
  if (directory.stat(digest).ok()) return std::optional<Place>();
  if (keeps_ == Keeps::kLast) STEPPE_TRY_VOID(remove_others(directory, digest, ""));
  const std::string part = digest + ".part";
  STEPPE_TRY_VOID(directory.remove_tree(part));
  STEPPE_TRY_VOID(check_room(directory_, 1));
  STEPPE_TRY(const kernel::FileSystemUsage usage, usage_of(directory_));
  const uint64_t most = std::min(kMaxImage, (usage.available - std::min(usage.available, kLeftFree)) / 2);
  return std::optional<Place>(Place{.directory = std::move(directory), .name = part, .most = Bytes{most}});
}

Outcome<uint64_t> Store::finish(const std::string& digest) {
  const std::lock_guard lock(mutex_);
  STEPPE_TRY(const Beneath directory, open_directory(directory_));
  STEPPE_TRY_VOID(give_name(directory, digest + ".part", directory, digest));
  STEPPE_TRY(const uint64_t size, size_of(directory, digest));
  return size;
}

Outcome<std::string> Store::begin_draft(const std::string& digest, uint64_t size) {
  STEPPE_TRY_VOID(write(digest, 0, size, {}));
  STEPPE_TRY_VOID(check_room(directory_, size));
  return std::format("{}/{}.draft", directory_, digest);
}

Outcome<> Store::finish_draft(const std::string& digest) {
  const std::lock_guard lock(mutex_);
  STEPPE_TRY(const Beneath directory, open_directory(directory_));
  STEPPE_TRY_VOID(verify_and_name(directory, digest + ".draft", digest));
  STEPPE_TRY_VOID(directory.remove_tree(digest + ".part"));
  return {};
}

Outcome<std::string> Store::find(const std::string& digest) {
  if (!is_digest(digest)) return bad_request("an image is named by its SHA-256: 64 hexadecimal digits in lower case");
  // A file gets its name when it is whole, so this need not wait for a write.
  const Result<Beneath> directory = Beneath::at(directory_);
  if (!directory.ok() || !directory->stat(digest).ok())
    return Failure(404, Code::kNotFound, std::format("no image {} was uploaded to this machine", digest));
  return directory_ + "/" + digest;
}

Outcome<std::string> Store::read(const std::string& digest, uint64_t offset, size_t most) {
  STEPPE_TRY(const std::string path, find(digest));
  STEPPE_TRY(std::string piece, read_piece(path, offset, most));
  return piece;
}

std::string Store::read_so_far(const std::string& digest, uint64_t offset, size_t most) {
  if (!is_digest(digest)) return {};
  const std::lock_guard lock(mutex_);
  for (const char* ending : {"", ".part"}) {
    const Result<kernel::Fd> file = kernel::open_host(std::format("{}/{}{}", directory_, digest, ending), O_RDONLY);
    if (file.ok()) return read_piece(*file, offset, most).value_or("");
  }
  return {};
}

Result<std::vector<Store::File>> Store::list() {
  const std::lock_guard lock(mutex_);
  std::vector<File> files;
  const Result<Beneath> directory = Beneath::at(directory_);
  if (!directory.ok() && directory.error().code() == Code::kNotFound) return files;
  if (!directory.ok()) return directory.error();
  STEPPE_TRY(const std::vector<kernel::DirectoryEntry> entries, directory->list(""));
  for (const kernel::DirectoryEntry& entry : entries) {
    const std::string digest = entry.name.substr(0, entry.name.find('.'));
    if (!is_digest(digest)) continue;
    const Result<kernel::FileInfo> info = directory->stat(entry.name);
    if (!info.ok() && info.error().code() == Code::kNotFound) continue;  // It has got its name meanwhile.
    if (!info.ok()) return info.error();
    files.push_back({digest, entry.name == digest, info->size.count, WallTime{info->modified_ns}});
  }
  return files;
}

void Store::remove(const std::string& digest) {
  if (!is_digest(digest)) return;
  const std::lock_guard lock(mutex_);
  // What stays is taken away by the next upload, or the next look at what is here.
  const Result<Beneath> directory = Beneath::at(directory_);
  if (!directory.ok()) return;
  for (const char* ending : {"", ".part", ".draft"}) (void)directory->remove_tree(digest + ending);
}

}  // namespace steppe::images
