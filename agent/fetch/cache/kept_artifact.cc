#include "agent/fetch/cache/kept_artifact.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <format>

#include "agent/fetch/cache/tree_copy.h"
#include "init/base/or_default.h"
#include "init/base/text.h"
#include "init/sys/bulk/tree_sync.h"

namespace steppe::client {
namespace {

constexpr Bytes kLargestRecord = Bytes::kib(256);
constexpr std::string_view kTreeHead = "steppe artifact tree 1";

std::string record_of(const kernel::FileInfo& file, const std::string& note) {
  return std::format("steppe artifact file 1\n{} {} {}\n{}", file.size.count, file.inode, file.modified_ns, note);
}

Result<uint64_t> size_of_files(const kernel::Beneath& tree) {
  uint64_t size = 0;
  const auto add = [&](const std::string&, const kernel::Beneath& directory, const auto& entries) {
    for (const kernel::DirectoryEntry& entry : entries) {
      if (entry.type == kernel::FileType::kFile) size += or_default(directory.stat(entry.name)).size.count;
    }
    return Result<>();
  };
  STEPPE_TRY_VOID(for_each_directory(tree, add));
  return size;
}

}  // namespace

std::string KeptArtifact::note() const { return directory_.read(key_ + kNoteSuffix, kLargestRecord).value_or(""); }

std::optional<KeptArtifact::File> KeptArtifact::find_file() const {
  Result<kernel::Fd> fd = directory_.open_file(key_);
  const Result<kernel::FileInfo> info = fd.ok() ? kernel::stat_fd(*fd, key_) : fd.error();
  if (!info.ok()) return std::nullopt;

  File file{.fd = *std::move(fd), .size = info->size.count};
  Result<kernel::Fd> record = directory_.open_file(key_ + kWholeSuffix);
  if (record.ok() && kernel::read_all(*record, key_, kLargestRecord).value_or("") == record_of(*info, note()))
    file.record = *std::move(record);
  return file;
}

Result<> KeptArtifact::keep_file(const kernel::Fd& file, const std::string& note, const std::stop_token& stop) const {
  STEPPE_TRY(const kernel::FileInfo given, kernel::stat_fd(file, "the artifact"));
  const kernel::FileInfo before = or_default(directory_.stat(key_));
  if (before.device != given.device || before.inode != given.inode) {
    STEPPE_TRY_VOID(directory_.remove_tree(key_ + kWholeSuffix));
    STEPPE_TRY_VOID(link_file(file, directory_, key_, stop));
  }

  // It is executable, because a fetched program is started by its path.
  STEPPE_TRY(const kernel::Fd kept, directory_.open_file(key_));
  if (::fchmod(kept.get(), 0755) != 0 || ::fsync(kept.get()) != 0) return Error::from_errno(errno, "sync the artifact");
  STEPPE_TRY(const kernel::FileInfo info, kernel::stat_fd(kept, "the artifact"));
  STEPPE_TRY_VOID(directory_.write(key_ + kNoteSuffix, as_bytes(note), 0600));

  // The record keeps its inode, to which views may have links. A torn one matches no file.
  STEPPE_TRY(const kernel::Fd record, directory_.open(key_ + kWholeSuffix, O_WRONLY | O_CREAT | O_TRUNC, 0600));
  STEPPE_TRY_VOID(kernel::write_all(record, "the artifact's record", as_bytes(record_of(info, note))));
  return bulk::sync_files(directory_, {key_ + kNoteSuffix, key_ + kWholeSuffix});
}

std::optional<KeptArtifact::Tree> KeptArtifact::find_tree(const std::string& form) const {
  const std::string name = key_ + kTreeInfix + form;
  Result<kernel::Beneath> files = directory_.sub(name + "/" + kTreeFiles);
  Result<kernel::Fd> record = directory_.open_file(name + kTreeRecord);
  if (!files.ok() || !record.ok()) return std::nullopt;

  const std::string text = kernel::read_all(*record, name, kLargestRecord).value_or("");
  const std::vector<std::string_view> lines = split(text, '\n');
  if (lines.size() < 3 || lines[0] != kTreeHead || !parse_uint(lines[1]).ok()) return std::nullopt;
  return Tree{.files = *std::move(files),
              .size = *parse_uint(lines[1]),
              .left_out = {lines.begin() + 2, lines.end() - 1},
              .record = *std::move(record)};
}

Result<> KeptArtifact::keep_tree(const std::string& form, const std::vector<std::string>& left_out) const {
  const std::string scratch = key_ + kScratchSuffix, name = key_ + kTreeInfix + form;
  STEPPE_TRY(const kernel::Beneath made, directory_.sub(scratch));
  STEPPE_TRY(const kernel::Beneath files, made.sub(kTreeFiles));
  STEPPE_TRY(const uint64_t size, size_of_files(files));

  std::string record = std::format("{}\n{}\n", kTreeHead, size);
  for (const std::string& line : left_out) record += line + "\n";
  STEPPE_TRY_VOID(directory_.write(scratch + kTreeRecord, as_bytes(record), 0600));
  STEPPE_TRY_VOID(bulk::sync_tree(made));

  STEPPE_TRY_VOID(directory_.remove_tree(name));
  STEPPE_TRY_VOID(directory_.move(scratch, directory_, name));
  return bulk::sync_names(directory_);
}

std::vector<std::string> KeptArtifact::own_names() const {
  std::vector<std::string> names;
  for (kernel::DirectoryEntry& entry : or_default(directory_.list("", kMaxCacheNames))) {
    if (entry.name.starts_with(key_ + ".")) names.push_back(std::move(entry.name));
  }
  return names;
}

// A tree loses its record first, so that a half that is left after a crash is not taken for the whole.
Result<> KeptArtifact::drop_content() const {
  for (const std::string& name : own_names()) {
    if (!name.contains(kTreeInfix)) continue;
    STEPPE_TRY_VOID(directory_.remove_tree(name + kTreeRecord));
    STEPPE_TRY_VOID(directory_.remove_tree(name));
  }
  for (const char* suffix : {kWholeSuffix, kNoteSuffix, ""}) STEPPE_TRY_VOID(directory_.remove_tree(key_ + suffix));
  return {};
}

Result<kernel::Beneath> KeptArtifact::empty_scratch() const {
  STEPPE_TRY_VOID(drop_scratch());
  STEPPE_TRY_VOID(directory_.make_directories(key_ + kScratchSuffix, 0755));
  return directory_.sub(key_ + kScratchSuffix);
}

Result<> KeptArtifact::drop_scratch() const { return directory_.remove_tree(key_ + kScratchSuffix); }

std::string KeptArtifact::find_fault(const std::string& name, WallTime now) const {
  const Result<kernel::FileInfo> fault = directory_.stat(name + kFaultSuffix);
  if (!fault.ok() || std::chrono::abs(now - WallTime{fault->modified_ns}) >= kFaultLifetime) return "";
  return directory_.read(name + kFaultSuffix, kLargestRecord).value_or("");
}

Result<> KeptArtifact::keep_fault(const std::string& name, const std::string& note) const {
  return directory_.write(name + kFaultSuffix, as_bytes(note), 0600);
}

std::string KeptArtifact::name_of(const User& user) const {
  return std::format("{}.{}.{}", key_, user.instance, user.version);
}

void KeptArtifact::note_use(const User& user) const {
  (void)::utimensat(directory_.fd(), (key_ + kNoteSuffix).c_str(), nullptr, 0);
  (void)directory_.open(name_of(user), O_WRONLY | O_CREAT, 0600);
}

std::string KeptArtifact::tickets_of(const User& user) const {
  return directory_.read(name_of(user), kLargestRecord).value_or("");
}

bool KeptArtifact::has_ticket(const User& user) const {
  return ("\n" + tickets_of(user)).contains("\n" + user.ticket + "\n");
}

bool KeptArtifact::has_any_ticket() const {
  return std::ranges::any_of(own_names(), [&](const std::string& name) {
    return std::ranges::count(name, '.') == 2 && or_default(directory_.stat(name)).size.count > 0;
  });
}

Result<> KeptArtifact::add_ticket(const User& user) const {
  if (has_ticket(user)) return {};
  const std::string tickets = tickets_of(user) + user.ticket + "\n";
  return directory_.write(name_of(user), as_bytes(tickets), 0600, kernel::Beneath::Sync::kYes);
}

Result<> KeptArtifact::remove_ticket(const User& user) const {
  std::string tickets = tickets_of(user);
  const size_t at = ("\n" + tickets).find("\n" + user.ticket + "\n");
  if (at == std::string::npos) return {};

  tickets.erase(at, user.ticket.size() + 1);
  return directory_.write(name_of(user), as_bytes(tickets), 0600);
}

}  // namespace steppe::client
