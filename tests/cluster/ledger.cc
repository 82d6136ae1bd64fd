#include "tests/cluster/ledger.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <format>
#include <fstream>
#include <iterator>
#include <utility>

#include "init/base/assert.h"

namespace steppe::cluster {
namespace {

constexpr const char* kRecordFile = "numbered-records";

std::set<uint64_t> records_in(const std::filesystem::path& path) {
  std::ifstream file(path);
  return {std::istream_iterator<uint64_t>(file), {}};
}

}  // namespace

void Ledger::begin(const std::string& task, const std::string& instance, const std::string& node,
                   const std::filesystem::path& directory) {
  const std::filesystem::path path = directory / kRecordFile;
  const std::set<uint64_t> found = records_in(path);
  const bool stale = last_.contains(instance) && !found.contains(last_.at(instance));
  if (stale) stale_starts_.push_back({instance, node, found.empty()});
  if (tell)
    tell(std::format("{} ({:.8}) starts on {} with {} records{}", instance, task, node, found.size(),
                     stale ? ", stale" : ""));

  kernel::Fd file(::open(path.c_str(), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0644));
  struct stat facts{};
  const int failed = ::fstat(file.get(), &facts);
  STEPPE_ASSERT(failed == 0);

  for (const auto& [other, writer] : writers_) {
    if (writer.inode == facts.st_ino && second_writer_.empty())
      second_writer_ = std::format("two writers: {:.8} and {:.8} of {} on {}", other, task, instance, node);
  }
  writers_[task] = {instance, std::move(file), facts.st_ino};
  write(task);
}

void Ledger::write(const std::string& task) {
  const Writer& writer = writers_.at(task);
  const std::string line = std::format("{}\n", authors_.size());
  const ssize_t written = ::write(writer.file.get(), line.data(), line.size());
  STEPPE_ASSERT(std::cmp_equal(written, line.size()));

  last_[writer.instance] = authors_.size();
  authors_.push_back(writer.instance);
}

void Ledger::write_all() {
  for (const auto& [task, writer] : writers_) write(task);
}

void Ledger::end(const std::string& task) {
  if (!writers_.contains(task)) return;
  write(task);
  if (tell) tell(std::format("{} ({:.8}) ends", writers_.at(task).instance, task));
  writers_.erase(task);
}

std::string Ledger::lost_record() const {
  std::set<uint64_t> found;
  for (const std::filesystem::path& disk : disks_) {
    for (const auto& entry : std::filesystem::recursive_directory_iterator(disk)) {
      if (entry.path().filename() == kRecordFile) found.merge(records_in(entry.path()));
    }
  }

  for (uint64_t number = 0; number < authors_.size(); ++number) {
    if (!found.contains(number)) return std::format("lost: record {} of {} is on no disk", number, authors_[number]);
  }
  return "";
}

size_t Ledger::writers_of(const std::string& instance) const {
  const auto is_of_it = [&](const auto& entry) { return entry.second.instance == instance; };
  return static_cast<size_t>(std::ranges::count_if(writers_, is_of_it));
}

}  // namespace steppe::cluster
