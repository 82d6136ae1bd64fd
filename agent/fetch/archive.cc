#include "agent/fetch/archive.h"

#include <fcntl.h>

#include <algorithm>
#include <array>
#include <format>
#include <map>

#include "init/base/text.h"
#include "init/sys/bulk/pacer.h"
#include "init/sys/kernel/file_access.h"
#include "init/sys/kernel/tree_edit.h"

namespace steppe::client {
namespace {

using archive::shown_name;
using archive::TarEntry;

Error corrupt(std::string_view what) { return Error(Code::kCorrupt, std::format("the archive is damaged: {}", what)); }

// Passes on the entries that an artifact may have, and leaves the others out.
class ArtifactEntries final : public archive::TarSink {
 public:
  ArtifactEntries(ArchiveSink& to, const archive::Limits& limits) : to_(to), limits_(limits) {}

  Result<> begin(const TarEntry& entry) override {
    STEPPE_TRY_VOID(count_parents_of(entry.name));
    links_.erase(entry.name);
    in_file_ = entry.type == '0';
    if (in_file_) return begin_file(entry);

    if (entry.type == '5') return entry.name.empty() ? Result<>() : to_.directory(entry.name, (entry.mode & 0777) | 0700);
    if (entry.type == '2') return symbolic_link(entry.name, entry.link);
    if (entry.type == '1') return hard_link(entry);

    to_.leave_out(std::format("{} is no file, directory or link (type '{}')", shown_name(entry.name), entry.type));
    links_.emplace(entry.name, "");
    return {};
  }

  Result<> data(ByteView bytes) override { return to_.data(bytes); }
  Result<> end(const TarEntry&) override { return in_file_ ? to_.end_file() : Result<>(); }

 private:
  // "a/b/c/d" alone makes three directories.
  Result<> count_parents_of(std::string_view path) {
    for (size_t slash = path.rfind('/'); slash != path.npos && slash > 0; slash = path.rfind('/', slash - 1)) {
      if (!parents_.emplace(path.substr(0, slash)).second) return {};  // and with it all above
      if (parents_.size() > limits_.files)
        return Error(Code::kExhausted, std::format("the archive makes more than {} directories", limits_.files));
    }
    return {};
  }

  Result<> begin_file(const TarEntry& entry) {
    if (entry.name.empty()) return corrupt("a file without a name");
    if (entry.size > limits_.bytes.count - total_)
      return Error(Code::kExhausted, std::format("the archive unpacks to more than {} bytes", limits_.bytes.count));

    total_ += entry.size;
    return to_.begin_file(entry.name, entry.mode & 0777);
  }

  Result<> symbolic_link(const std::string& name, const std::string& target) {
    const bool stays_inside = !name.empty() && link_stays_inside(name, target);
    links_.emplace(name, stays_inside ? target : "");
    if (stays_inside) return to_.symlink(name, target);

    const std::string leads_to = target.empty() ? "what was left out" : shown_name(target) + ", which leads out of the archive";
    to_.leave_out(std::format("{} is a link to {}", shown_name(name), leads_to));
    return {};
  }

  // It may be a second name of a symbolic link, or of what was left out.
  Result<> hard_link(const TarEntry& entry) {
    STEPPE_TRY(const std::string existing, archive::name_in_archive(entry.link));
    if (existing.empty() || entry.name.empty()) return corrupt("a hard link without a name");

    const auto known = links_.find(existing);
    return known == links_.end() ? to_.hard_link(entry.name, existing) : symbolic_link(entry.name, known->second);
  }

  ArchiveSink& to_;
  const archive::Limits& limits_;
  std::set<std::string, std::less<>> parents_;
  std::map<std::string, std::string, std::less<>> links_;  // symbolic ones, and with "" what was left out
  uint64_t total_ = 0;
  bool in_file_ = false;
};

// ArtifactEntries counts the bytes itself.
archive::Limits entries_only(const archive::Limits& limits) { return {.bytes = {UINT64_MAX}, .files = limits.files}; }

}  // namespace

bool link_stays_inside(std::string_view path, std::string_view target) {
  if (target.empty() || target.starts_with('/') || target.size() > archive::kMaxNameLength) return false;
  int64_t depth = std::ranges::count(path, '/');
  for (std::string_view part : split(target, '/')) {
    if (part.empty() || part == ".") continue;
    depth += part == ".." ? -1 : 1;
    if (depth < 0) return false;
  }
  return true;
}

Result<> unpack_tar(archive::ByteSource& from, ArchiveSink& to, const archive::Limits& limits) {
  ArtifactEntries entries(to, limits);
  return archive::read_tar(from, entries, entries_only(limits), archive::Dialect::kStrict);
}

Result<> unpack_zip(archive::RandomSource& from, ArchiveSink& to, const archive::Limits& limits) {
  ArtifactEntries entries(to, limits);
  return archive::read_zip(from, entries, entries_only(limits));
}

// ---- Into a directory ----

// Before it is made: the outermost part of its name that is new.
void DirectorySink::note(std::string_view path) {
  for (size_t end = path.find('/');; end = path.find('/', end + 1)) {
    std::string_view part = path.substr(0, end);
    if (made_.contains(part)) return;
    if (auto there = into_.stat(part); !there.ok() && there.error().code() == Code::kNotFound) {
      made_.emplace(part);
      return;
    }
    if (end == path.npos) return;
  }
}

void DirectorySink::undo() {
  file_.reset();
  for (const std::string& path : made_) (void)into_.remove_tree(path);
  made_.clear();
}

void DirectorySink::leave_out(std::string what) {
  constexpr size_t kShown = 4;
  if (left_out_count_++ < kShown) left_out_.push_back(std::move(what));
}

std::vector<std::string> DirectorySink::notes() const {
  std::vector<std::string> out = left_out_;
  if (left_out_count_ > out.size()) out.push_back(std::format("{} entries more were left out", left_out_count_ - out.size()));
  return out;
}

Result<> DirectorySink::make_parents(const std::string& path) {
  note(path);
  size_t slash = path.rfind('/');
  return slash == path.npos ? Result<>() : into_.make_directories(path.substr(0, slash), 0755);
}

Result<> DirectorySink::directory(const std::string& path, uint32_t mode) {
  note(path);
  return into_.make_directories(path, mode);
}

Result<> DirectorySink::begin_file(const std::string& path, uint32_t mode) {
  STEPPE_TRY_VOID(make_parents(path));
  // A link that an earlier entry made is replaced, not written through.
  STEPPE_TRY_VOID(kernel::remove_entry(into_, path));
  STEPPE_TRY(file_, into_.open(path, O_WRONLY | O_CREAT | O_EXCL | O_NOFOLLOW, mode));
  return {};
}

Result<> DirectorySink::data(ByteView bytes) {
  if (bytes.size() > left_.count) return Error(Code::kExhausted, "what the archive unpacks to is larger than the artifact's limit");
  left_.count -= bytes.size();
  return bulk::write(file_, "artifact", bytes);
}

Result<> DirectorySink::end_file() { return bulk::close(file_, "artifact"); }

Result<> DirectorySink::symlink(const std::string& path, const std::string& target) {
  STEPPE_TRY_VOID(make_parents(path));
  STEPPE_TRY_VOID(kernel::remove_entry(into_, path));
  return into_.symlink(target, path);
}

Result<> DirectorySink::hard_link(const std::string& path, const std::string& existing) {
  STEPPE_TRY(kernel::Fd from, into_.open_file(existing));
  STEPPE_TRY(kernel::FileInfo info, kernel::stat_fd(from, existing));
  if (info.size > left_) return Error(Code::kExhausted, "a hard link's file is larger than what is left of the artifact's limit");
  STEPPE_TRY_VOID(begin_file(path, info.mode & 0777));
  std::array<std::byte, 64 << 10> buffer;
  for (uint64_t at = 0;;) {
    STEPPE_TRY(size_t n, kernel::read_at(from, at, buffer));
    if (n == 0) break;
    STEPPE_TRY_VOID(data({buffer.data(), n}));
    at += n;
  }
  return end_file();
}

}  // namespace steppe::client
