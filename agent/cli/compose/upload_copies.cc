#include "agent/cli/compose/upload_copies.h"

#include <algorithm>
#include <format>
#include <ratio>
#include <set>

#include "agent/fetch/copy/tar_writer.h"
#include "agent/volumes/seeds/delivery.h"
#include "init/io/path_file.h"
#include "init/sys/kernel/file_access.h"
#include "init/upgrade/sha256.h"

namespace steppe::cli {
namespace {

using EntryType = seeds::Entry::Type;

class ArchiveFile final : public archive::ByteSource {
 public:
  explicit ArchiveFile(const kernel::Fd& file) : file_(file) {}

  Result<size_t> read(ByteSpan into) override {
    STEPPE_TRY(const size_t count, kernel::read_at(file_, offset_, into));
    offset_ += count;
    return count;
  }

 private:
  const kernel::Fd& file_;
  uint64_t offset_ = 0;
};

class SpoolSink final : public archive::TarSink {
 public:
  SpoolSink(FileSpool& spool, std::string_view top) : spool_(spool), top_(top) {}

  Result<> begin(const archive::TarEntry& header) override {
    entry_ = {.access = {header.mode, header.uid, header.gid},
              .modified_ns = header.modified_s * std::nano::den + header.modified_fraction_ns,
              .content = header.link};
    if (header.type == '5') entry_.type = EntryType::kDirectory;
    else if (header.type == '2') entry_.type = EntryType::kLink;
    else if (header.type == '0') spool_.begin(entry_);
    else return {Code::kInvalid, header.name + " is no file, directory or link"};
    return {};
  }

  Result<> data(ByteView bytes) override { return spool_.add(entry_, bytes); }

  Result<> end(const archive::TarEntry& header) override {
    if (entry_.type == EntryType::kFile) STEPPE_TRY_VOID(spool_.end(entry_));

    if (top_.empty()) entries[header.name] = entry_;
    else if (header.name == top_) entries[""] = entry_;
    else if (header.name.starts_with(top_ + "/")) entries[header.name.substr(top_.size() + 1)] = entry_;
    return {};
  }

  seeds::Entries entries;

 private:
  FileSpool& spool_;
  const std::string top_;
  seeds::Entry entry_;
};

// Returns the entries that differ from those that were sent. One that was deleted is absent.
seeds::Entries writes_of(const UploadCopy& copy) {
  seeds::Entries writes;
  for (const auto& [path, entry] : copy.sent) {
    if (!copy.found.contains(path)) writes[path] = {};
  }
  for (const auto& [path, entry] : copy.found) {
    const auto sent = copy.sent.find(path);
    if (sent == copy.sent.end() || !sent->second.has_content_of(entry)) writes[path] = entry;
  }
  return writes;
}

// By the paths in the volume. What a service has deleted is absent.
Result<seeds::Entries> merged_files(std::span<const UploadCopy> copies) {
  seeds::Entries files;
  for (const UploadCopy& copy : copies) {
    for (const auto& [path, entry] : writes_of(copy)) {
      const auto known = files.try_emplace(seeds::join_paths(copy.bind.place.path, path), entry).first;
      if (!known->second.has_content_of(entry))
        return {Code::kExists,
                std::format("two containers have changed {} differently", seeds::join_paths(copy.bind.name, path))};
    }
  }

  for (const UploadCopy& copy : copies) {
    for (const auto& [path, entry] : copy.found) {
      const bool is_here = io::kind_of_path(seeds::join_paths(copy.bind.local_path, path)) != io::PathKind::kMissing;
      if (is_here || entry.type == EntryType::kDirectory)
        files.try_emplace(seeds::join_paths(copy.bind.place.path, path), entry);
    }
  }
  return files;
}

archive::TarEntry header_of(const std::string& path, const seeds::Entry& entry) {
  const bool is_link = entry.type == EntryType::kLink;
  return {.type = is_link                          ? '2'
                  : entry.type == EntryType::kFile ? '0'
                                                   : '5',
          .name = path,
          .link = is_link ? entry.content : "",
          .size = entry.size,
          .mode = entry.access.mode,
          .uid = entry.access.uid,
          .gid = entry.access.gid,
          .modified_s = entry.modified_ns / std::nano::den,
          .modified_fraction_ns = static_cast<uint32_t>(entry.modified_ns % std::nano::den)};
}

}  // namespace

void FileSpool::begin(seeds::Entry& entry) const {
  entry.type = EntryType::kFile;
  entry.offset = size_;
  entry.size = 0;
}

Result<> FileSpool::add(seeds::Entry& entry, ByteView bytes) {
  entry.size += bytes.size();
  size_ += bytes.size();
  return kernel::write_all(file_, "a temporary file", bytes);
}

Result<> FileSpool::end(seeds::Entry& entry) const {
  upgrade::Sha256 hash;
  STEPPE_TRY_VOID(read(entry, [&](std::string_view piece) {
    hash.add(as_bytes(piece));
    return Result<>();
  }));

  STEPPE_TRY(const upgrade::Digest digest, hash.finish());
  entry.content = as_text(digest);
  return {};
}

Result<seeds::Entries> FileSpool::add_archive(const kernel::Fd& tar, std::string_view top) {
  ArchiveFile source(tar);
  SpoolSink sink(*this, top);
  STEPPE_TRY_VOID(archive::read_tar(source, sink, {.files = seeds::kMaxEntries}));
  return std::move(sink.entries);
}

Result<> FileSpool::read(const seeds::Entry& entry, const std::function<Result<>(std::string_view)>& take) const {
  for (uint64_t done = 0; done < entry.size; done += seeds::kBlockBytes) {
    STEPPE_TRY(const std::string piece,
               seeds::read_exactly(file_, entry.offset + done, std::min(seeds::kBlockBytes, entry.size - done)));
    STEPPE_TRY_VOID(take(piece));
  }
  return {};
}

bool UploadCopy::is_written() const {
  return std::ranges::any_of(writes_of(*this),
                             [](const auto& one) { return one.second.type != EntryType::kDirectory; });
}

std::string origin_record(std::string_view alloc_id) { return std::format("from-{}", alloc_id); }

Result<> write_volume_archive(std::span<const UploadCopy> copies, const FileSpool& spool, const kernel::Fd& into) {
  const auto write = [&](std::string_view bytes) {
    return kernel::write_all(into, "a temporary file", as_bytes(bytes));
  };

  seeds::Seed baseline;
  for (const UploadCopy& copy : copies)
    seeds::advance_baseline(copy.bind.place.path, {.entries = copy.sent}, baseline.entries);
  STEPPE_TRY(const seeds::Entries files, merged_files(copies));

  // A file that is left out was not deleted by a service, so the owner can send it again.
  for (const UploadCopy& copy : copies) {
    for (const auto& [path, entry] : copy.found) {
      const std::string in_volume = seeds::join_paths(copy.bind.place.path, path);
      if (!files.contains(in_volume)) baseline.entries.erase(in_volume);
    }
  }

  const std::string text = baseline.text();
  STEPPE_TRY_VOID(write(copy::tar_header({.type = '5', .name = seeds::kRecords, .mode = 0700})));
  STEPPE_TRY_VOID(write(copy::tar_header({.name = seeds::kBaseline, .size = text.size(), .mode = 0600})));
  STEPPE_TRY_VOID(write(text + copy::tar_padding(text.size())));

  std::set<std::string> origins;
  for (const UploadCopy& copy : copies) {
    if (!copy.alloc_id.empty()) origins.insert(seeds::join_paths(seeds::kRecords, origin_record(copy.alloc_id)));
  }
  for (const std::string& origin : origins) STEPPE_TRY_VOID(write(copy::tar_header({.name = origin, .mode = 0600})));

  for (const auto& [path, entry] : files) {
    if (entry.type == EntryType::kAbsent) continue;

    STEPPE_TRY_VOID(write(copy::tar_header(header_of(path.empty() ? "." : path, entry))));
    STEPPE_TRY_VOID(spool.read(entry, write));
    STEPPE_TRY_VOID(write(copy::tar_padding(entry.size)));
  }
  return write(copy::tar_end());
}

}  // namespace steppe::cli
