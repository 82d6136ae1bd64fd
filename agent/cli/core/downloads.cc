#include "agent/cli/core/downloads.h"

#include <algorithm>
#include <format>
#include <utility>

#include "agent/cli/core/show.h"
#include "agent/cli/core/ui.h"

namespace steppe::cli {
namespace {

constexpr size_t kMaxDownloadLines = 3;
constexpr Duration kSummaryPause = std::chrono::seconds(10);

using DownloadsBySubject = std::map<std::string, schema::TaskDownload>;

DownloadsBySubject summary_of(const DownloadsBySubject& downloads) {
  schema::TaskDownload sum;
  bool is_total_known = true;
  for (const auto& [subject, download] : downloads) {
    sum.arrived += download.arrived;
    sum.total += download.total;
    is_total_known = is_total_known && download.total != 0;
  }

  if (!is_total_known) sum.total = 0;
  return {{std::format("Downloads of {} tasks", downloads.size()), sum}};
}

}  // namespace

std::string show_download(const schema::TaskDownload& download) {
  if (download.total == 0) return size_text(download.arrived);

  const double share = static_cast<double>(download.arrived) / static_cast<double>(download.total);
  return std::format("{} of {} ({} %)", size_text(download.arrived), size_text(download.total),
                     static_cast<int>(100 * std::min(share, 1.0)));
}

std::vector<std::string> DownloadNews::lines(const google::protobuf::RepeatedPtrField<schema::AllocListStub>& allocs,
                                             MonoTime now) {
  DownloadsBySubject downloads;
  for (const schema::AllocListStub& alloc : allocs) {
    if (alloc.desired_status() != "run" || (alloc.client_status() != "pending" && alloc.client_status() != "running"))
      continue;

    for (const auto& [task, state] : alloc.task_states()) {
      const std::optional<schema::TaskDownload> download = schema::TaskDownload::under_way(state);
      if (!download) continue;
      downloads[std::format(R"(Allocation "{:.8}" on {}, task "{}": {})", alloc.id(), alloc.node_name(), task,
                            download->subject)] = *download;
    }
  }

  if (downloads.size() > kMaxDownloadLines) {
    if (now < next_summary_) return {};
    next_summary_ = now + kSummaryPause;
    downloads = summary_of(downloads);
  }

  std::vector<std::string> lines;
  for (const auto& [subject, download] : downloads) {
    const std::string text = show_download(download);
    if (std::exchange(told_[subject], text) != text) lines.push_back(printable(std::format("{}: {}", subject, text)));
  }
  return lines;
}

}  // namespace steppe::cli
