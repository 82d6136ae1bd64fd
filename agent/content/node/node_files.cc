#include "agent/content/node/node_files.h"

#include <fcntl.h>
#include <sys/stat.h>

#include <algorithm>
#include <filesystem>
#include <format>

#include "agent/content/forms/forms.h"
#include "agent/lib/content_names/content_names.h"
#include "agent/os/images/store_files.h"
#include "init/sys/kernel/host_file.h"
#include "init/upgrade/delta/delta.h"
#include "init/upgrade/sha256.h"

namespace steppe::content {
namespace {

constexpr size_t kMaxBases = 32;
constexpr Duration kUnusedFileKept = std::chrono::days(90);

std::vector<kernel::DirectoryEntry> entries_of(const kernel::Beneath& directory, const std::string& path) {
  return directory.list(path).value_or(std::vector<kernel::DirectoryEntry>());
}

}  // namespace

NodeFiles::NodeFiles(const std::string& root, const std::string& space)
    : directory_(root + "/" + hex(upgrade::sha256(as_bytes(space))).substr(0, 32)),
      files_(directory_ + "/files", images::Store::Keeps::kWhole, kMaxFile.count),
      decompressed_(directory_ + "/decompressed", images::Store::Keeps::kWhole) {}

void NodeFiles::make_directory() const {
  std::error_code failed;  // The next step says why.
  if (std::filesystem::create_directories(directory_, failed)) (void)::chmod(directory_.c_str(), 0700);
}

Result<client::PartialDownload> NodeFiles::claim_partial(const std::string& digest) const {
  make_directory();
  return client::PartialDownload::claim(directory_.substr(0, directory_.rfind('/')), directory_ + digest);
}

Result<std::string> NodeFiles::adopt(const client::PartialDownload& whole, const std::string& digest) {
  STEPPE_TRY_VOID(files_.adopt(whole.directory(), whole.name(), digits_of(digest)));
  return files_.directory() + "/" + digits_of(digest);
}

endpoint::Outcome<uint64_t> NodeFiles::write(const std::string& digest, uint64_t offset, uint64_t size,
                                             ByteView piece) {
  if (offset == 0) make_directory();
  return files_.write(digits_of(digest), offset, size, piece);
}

std::optional<NodeFiles::File> NodeFiles::open(const std::string& digest, Forms forms) {
  for (images::Store* store : {&files_, &decompressed_}) {
    if (store == &decompressed_ && forms == Forms::kOriginal) break;
    const auto path = store->find(digits_of(digest));
    if (!path.ok()) continue;

    Result<kernel::Fd> file = kernel::open_host(*path, O_RDONLY);
    const Result<kernel::FileInfo> info = file.ok() ? kernel::stat_fd(*file, *path) : file.error();
    if (!info.ok()) continue;
    (void)::futimens(file->get(), nullptr);
    return File{*std::move(file), info->size.count, store == &decompressed_};
  }
  return std::nullopt;
}

void NodeFiles::remove(const std::string& digest) {
  files_.remove(digits_of(digest));
  decompressed_.remove(digits_of(digest));
}

std::vector<std::string> NodeFiles::bases(Forms forms) {
  auto files = files_.list().value_or(std::vector<images::Store::File>());
  if (forms == Forms::kAny)
    std::ranges::move(decompressed_.list().value_or(std::vector<images::Store::File>()), std::back_inserter(files));
  std::erase_if(files, [](const images::Store::File& file) { return !file.whole || file.size < kSmallestForDelta; });
  std::ranges::sort(files, std::greater(), [](const images::Store::File& file) { return file.modified.unix_ns; });

  std::vector<std::string> digests;
  for (size_t i = 0; i < std::min(files.size(), kMaxBases); ++i) digests.push_back("sha256:" + files[i].digest);
  return digests;
}

Result<std::string> NodeFiles::base_path(const schema::ContentDelta& delta, const kernel::Beneath& scratch) {
  const std::string digits = digits_of(delta.base());
  if (const auto ready = decompressed_.find(digits); ready.ok() && delta.decompress_base()) return *ready;
  STEPPE_TRY(std::string original, files_.find(digits));
  if (!delta.decompress_base()) return original;

  STEPPE_TRY(const kernel::Fd from, kernel::open_host(original, O_RDONLY));
  STEPPE_TRY(const kernel::Fd into, scratch.open("base", O_WRONLY | O_CREAT | O_TRUNC, 0600));
  STEPPE_TRY_VOID(write_decompressed(from, into, Bytes{images::Store::kMaxImage}));
  return scratch.name() + "/base";
}

Result<> NodeFiles::apply_in(const kernel::Beneath& scratch, const schema::ContentDelta& delta,
                             const std::string& digest) {
  STEPPE_TRY_VOID(images::check_room(directory_, delta.result_size() * 2));
  delta::Paths paths{.target = scratch.name() + "/result"};
  STEPPE_TRY(paths.base, base_path(delta, scratch));
  STEPPE_TRY(paths.delta, files_.find(digits_of(delta.digest())));
  STEPPE_TRY_VOID(delta::apply(paths, Bytes{delta.result_size()}));

  STEPPE_TRY(const std::string found, images::digest_of(scratch, "result"));
  if (found != digits_of(delta.result_digest())) return {Code::kCorrupt, "the delta has given other bytes"};
  images::Store& store = delta.result_digest() == digest ? files_ : decompressed_;
  STEPPE_TRY_VOID(store.adopt(scratch, "result", digits_of(digest)));
  return {};
}

Result<> NodeFiles::apply(const schema::ContentDelta& delta, const std::string& digest) {
  const std::string name = "scratch/" + digits_of(digest);
  STEPPE_TRY(const kernel::Beneath scratch, images::open_directory(directory_ + "/" + name));
  const Result<> applied = apply_in(scratch, delta, digest);

  files_.remove(digits_of(delta.digest()));
  if (const auto own = kernel::Beneath::at(directory_); own.ok()) (void)own->remove_tree(name);
  return applied;
}

void trim_node_files(const std::string& root, uint64_t budget, const std::set<std::string>& busy, WallTime now) {
  const Result<kernel::Beneath> directory = kernel::Beneath::at(root);
  if (!directory.ok()) return;

  std::vector<std::pair<std::string, kernel::FileInfo>> files;
  for (const kernel::DirectoryEntry& space : entries_of(*directory, "")) {
    for (const char* kind : {"files", "decompressed", "scratch"}) {
      for (const kernel::DirectoryEntry& entry : entries_of(*directory, std::format("{}/{}", space.name, kind))) {
        const std::string path = std::format("{}/{}/{}", space.name, kind, entry.name);
        const Result<kernel::FileInfo> info = directory->stat(path);
        if (!info.ok() || busy.contains(entry.name.substr(0, entry.name.find('.')))) continue;

        // An agent has died while it applied a delta there.
        if (info->type == kernel::FileType::kDirectory && now - WallTime{info->modified_ns} > std::chrono::hours(1))
          (void)directory->remove_tree(path);
        if (info->type == kernel::FileType::kFile) files.emplace_back(path, *info);
      }
    }
  }
  std::ranges::sort(files, std::greater(), [](const auto& file) { return file.second.modified_ns; });

  uint64_t bytes = 0;
  for (const auto& [path, info] : files) {
    const bool fits = bytes == 0 || bytes + info.size.count <= budget;
    if (fits && now - WallTime{info.modified_ns} < kUnusedFileKept) bytes += info.size.count;
    else (void)directory->remove_tree(path);
  }
}

}  // namespace steppe::content
