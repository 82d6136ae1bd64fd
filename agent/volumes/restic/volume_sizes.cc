#include "agent/volumes/restic/volume_sizes.h"

#include <fcntl.h>

#include <algorithm>
#include <set>

#include "agent/lib/document/document.h"
#include "init/base/text.h"
#include "init/io/scope.h"
#include "init/sys/kernel/descriptor_io.h"
#include "init/sys/kernel/host_file.h"

namespace steppe::restic {
namespace {

constexpr uint64_t kSmallestLossBytes = 16 << 10;
constexpr size_t kMaxListedLineBytes = 1 << 20, kMaxListedVolumes = 1000;

// A listing has a line for each file, and may be too large to hold. Closing the pipe early ends restic.
io::Task<Result<VolumeSizes>> sum_listing(io::Loop& loop, kernel::Fd pipe) {
  const kernel::Fd listing = std::move(pipe);
  VolumeSizes sizes;
  std::string buffer(16 << 10, '\0'), rest;
  while (true) {
    STEPPE_CO_TRY_VOID(co_await io::wait_ready(loop, listing.get(), io::Readiness::kReadable, {}));
    const Result<size_t> count = kernel::read_now(listing.get(), std::as_writable_bytes(std::span(buffer)));
    if (!count.ok() && count.error().code() == Code::kUnavailable) continue;
    if (!count.ok()) co_return count.error();
    if (*count == 0) co_return sizes;

    rest.append(buffer, 0, *count);
    for (size_t end = rest.find('\n'); end != std::string::npos; end = rest.find('\n')) {
      STEPPE_CO_TRY_VOID(add_listed_file(std::string_view(rest).substr(0, end), sizes));
      rest.erase(0, end + 1);
    }
    if (rest.size() > kMaxListedLineBytes || sizes.size() > kMaxListedVolumes)
      co_return Error(Code::kCorrupt, "it has too long a path, or too many volumes");
    co_await io::yield(loop);
  }
}

io::Task<void> write_listing(const Runner& run, std::string id, kernel::Fd pipe, Result<std::string>& result) {
  Run listing{.arguments = {"ls", "--json", "--no-lock", std::move(id)}, .output = std::move(pipe)};
  result = co_await run(std::move(listing));
}

io::Task<Result<VolumeSizes>> measure_backup(io::Loop& loop, const Runner& run, std::string id) {
  STEPPE_CO_TRY(kernel::Pipe pipe, kernel::make_pipe());
  ::fcntl(pipe.read.get(), F_SETFL, O_NONBLOCK);

  Result<std::string> listed;
  io::Scope writer(loop);
  writer.spawn(write_listing(run, id, std::move(pipe.write), listed));
  Result<VolumeSizes> sizes = co_await sum_listing(loop, std::move(pipe.read));
  co_await writer.join();

  if (sizes.ok() && !listed.ok()) sizes = listed.error();
  co_return std::move(sizes).wrap("list the files of backup " + id);
}

}  // namespace

Result<> add_listed_file(std::string_view line, VolumeSizes& sizes) {
  STEPPE_TRY(const auto entry, document::Document::parse(line));
  if (entry.first("type") != "file") return {};

  const std::string path = entry.first("path");
  sizes[path.substr(0, path.find('/', 1))] += parse_uint(entry.first("size")).value_or(0);
  return {};
}

bool has_shrunk(const VolumeSizes& before, const VolumeSizes& after) {
  return std::ranges::any_of(before, [&](const auto& volume) {
    const uint64_t had = volume.second, has = after.contains(volume.first) ? after.at(volume.first) : 0;
    return has == 0 ? had > 0 : has < had / 2 && had - has >= kSmallestLossBytes;
  });
}

io::Task<Result<std::vector<std::string>>> spare_shrunk(io::Loop& loop, Runner run,
                                                        const std::vector<schema::Backup>& backups,
                                                        std::vector<std::string> expired, SizesByBackup& known) {
  std::erase_if(known,
                [&](const auto& one) { return !std::ranges::contains(backups, one.first, &schema::Backup::id); });

  std::set<std::string> spared;
  for (size_t i = 1; i < backups.size(); ++i) {
    const std::vector<std::string> pair{backups[i].id(), backups[i - 1].id()};
    if (std::ranges::find_first_of(expired, pair) == expired.end()) continue;

    for (const std::string& id : pair) {
      if (known.contains(id)) continue;
      STEPPE_CO_TRY(known[id], co_await measure_backup(loop, run, id));
    }
    if (has_shrunk(known.at(pair[0]), known.at(pair[1]))) spared.insert(pair.begin(), pair.end());
  }

  std::erase_if(expired, [&](const std::string& id) { return spared.contains(id); });
  co_return expired;
}

}  // namespace steppe::restic
