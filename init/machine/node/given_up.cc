#include "init/machine/node/given_up.h"

#include <algorithm>
#include <format>
#include <iterator>
#include <vector>

#include "init/base/text.h"
#include "init/machine/storage/kept.h"
#include "init/supervise/end_record.h"
#include "init/supervise/service_log.h"
#include "init/sys/kernel/beneath.h"
#include "init/sys/kernel/host_file.h"
#include "init/upgrade/sha256.h"

namespace steppe::node {
namespace {

constexpr std::string_view kOrderly = "orderly yes\n";
constexpr std::string_view kBootMark = "steppe-log 1 boot=";
constexpr const char *kTried = "state/log/tried", *kTriedNow = "run/steppe/tried";
constexpr Bytes kMaxTried{256};
constexpr Bytes kMaxLog{2 * supervise::kMaxKeptLog};

std::string read(const std::string& path, Bytes limit) {
  Result<std::string> text = kernel::read_host_file(path, limit);
  return text.ok() ? *std::move(text) : "";
}

// The list ends with the end that is asked about.
int count_last(std::string_view ends, std::string_view reason) {
  const std::vector<std::string_view> lines = split(trim(ends), '\n');
  const auto other = std::find_if(lines.rbegin(), lines.rend(), [&](std::string_view line) { return !line.contains(reason); });
  return std::max(static_cast<int>(std::distance(lines.rbegin(), other)), 1);
}

}  // namespace

Duration pause_after(int times) {
  constexpr Duration kFirst = std::chrono::minutes(15), kLongest = std::chrono::hours(24);
  return std::min(kFirst * (int64_t{1} << std::clamp(times - 1, 0, 10)), kLongest);
}

std::string last_error(std::string_view log, std::string_view boot) {
  const size_t begin = boot.empty() ? log.npos : log.rfind(std::format("{}{} ", kBootMark, boot));
  if (begin == log.npos) return "";
  log = log.substr(begin, std::min(log.find(kBootMark, begin + 1), log.size()) - begin);
  std::string of_agent, any;
  supervise::ErrorLines().read(log, [&](std::string_view line) { (line.starts_with("==> ") ? of_agent : any) = line; });
  return of_agent.empty() ? any : of_agent.substr(4);
}

std::string last_error_of_boot(const std::string& root, std::string_view boot) {
  return last_error(read(root + "state/log/services.log.1", kMaxLog) + read(root + "state/log/services.log", kMaxLog), boot);
}

bool is_told(const std::string& root) { return !read(root + kTriedNow, kMaxTried).empty(); }

Result<> keep_told(const std::string& root, std::string_view told) {
  const std::string digest = hex(upgrade::sha256(as_bytes(told))) + "\n";
  STEPPE_TRY(const kernel::Beneath top, kernel::Beneath::at(root, kernel::Beneath::Links::kFollow));
  STEPPE_TRY_VOID(top.write(kTriedNow, as_bytes(digest), 0600));
  // Without a state partition nothing is known at the next start.
  return top.stat("state/log").ok() ? top.write(kTried, as_bytes(digest), 0640, kernel::Beneath::Sync::kYes) : Result<>();
}

GivenUp read_given_up(const std::string& root, std::string_view told) {
  if (is_told(root)) return {};
  if (trim(read(root + kTried, kMaxTried)) != hex(upgrade::sha256(as_bytes(told)))) return {};
  const std::string last = read(root + "run/steppe/last-end", Bytes{kOrderly.size() + supervise::kMaxEndRecord});
  if (!last.starts_with(kOrderly)) return {};
  const Result<supervise::EndRecord> end = supervise::decode_end(std::string_view(last).substr(kOrderly.size()));
  if (!end.ok() || end->number != static_cast<unsigned>(supervise::Reason::kNotReady)) return {};
  const std::string log = root + "state/log/";
  return {.times = count_last(read(log + "ends", storage::kMaxEnds), supervise::reason_text(supervise::Reason::kNotReady)),
          .said = last_error_of_boot(root, end->boot)};
}

}  // namespace steppe::node
