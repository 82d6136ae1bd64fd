#include "agent/client/docker_socket/request.h"

#include <format>

#include "agent/lib/url/percent_encoding.h"
#include "init/base/text.h"

namespace steppe::client::docker {
namespace {

struct RouteRow {
  std::string_view path;
  Route route;
  std::string_view filters = {};
};

constexpr RouteRow kRoutes[] = {
    {"/_ping", Route::kPing},
    {"/version", Route::kVersion},
    {"/info", Route::kInfo},
    {"/events", Route::kEvents, "container event image label scope type"},
    {"/networks", Route::kNetworks, "name scope"},
    {"/containers/json", Route::kList, "ancestor exited health id label name network status"},
    {"/containers/ID/json", Route::kInspect},
    {"/containers/ID/logs", Route::kLogs},
    {"/containers/ID/stats", Route::kStats}};

constexpr int64_t kLastSecond = 9'000'000'000;  // its nanoseconds fit into 63 bits
constexpr size_t kQuotedLength = 120;

std::string_view without_version(std::string_view path) {
  const size_t end = path.find_first_not_of("0123456789.", 2);
  const bool versioned = path.starts_with("/v") && end != std::string_view::npos && end > 2 && path[end] == '/';
  return versioned ? path.substr(end) : path;
}

bool flag(const http::Query& query, std::string_view key) {
  const std::string value = lower(query.value(key));
  return !value.empty() && value != "0" && value != "no" && value != "false" && value != "none";
}

// "all" and negative numbers mean no limit.
Result<std::optional<uint64_t>> count_in(const http::Query& query, std::string_view key) {
  const std::string value = query.value(key);
  if (value.empty() || value == "all") return std::nullopt;

  STEPPE_TRY(const int64_t count, parse_int(value).wrap(key));
  if (count < 0) return std::nullopt;
  return static_cast<uint64_t>(count);
}

Result<std::optional<WallTime>> time_in(const http::Query& query, std::string_view key) {
  const std::string value = query.value(key);
  if (value.empty()) return std::nullopt;

  const size_t dot = value.find('.');
  std::string fraction = dot == std::string::npos ? "" : value.substr(dot + 1);
  fraction.resize(9, '0');

  const Result<int64_t> seconds = parse_int(value.substr(0, dot));
  const Result<uint64_t> nanoseconds = parse_uint(fraction);
  if (!seconds.ok() || !nanoseconds.ok() || *seconds > kLastSecond)
    return {Code::kInvalid, std::format("{}: expected seconds since 1970, such as 1700000000.5", key)};

  // Go's clients send their zero time, which is in the year 1.
  if (*seconds < 0) return WallTime();
  return WallTime{*seconds * 1'000'000'000 + static_cast<int64_t>(*nanoseconds)};
}

Result<> read_parameters(const http::Query& query, const RouteRow& row, Request& out) {
  if (!row.filters.empty()) {
    STEPPE_TRY(out.filters, Filters::parse(query.value("filters"), row.filters));
  }

  STEPPE_TRY(out.limit, count_in(query, "limit"));
  if (out.limit == 0U) out.limit.reset();
  out.all = flag(query, "all") || out.limit || out.filters.has("status");

  STEPPE_TRY(out.since, time_in(query, "since"));
  STEPPE_TRY(out.until, time_in(query, "until"));
  if (out.until == WallTime()) out.until.reset();

  STEPPE_TRY(out.tail, count_in(query, "tail"));
  out.standard_output = flag(query, "stdout");
  out.standard_error = flag(query, "stderr");
  out.timestamps = flag(query, "timestamps");
  out.follow = flag(query, "follow");
  if (out.route == Route::kLogs && !out.standard_output && !out.standard_error)
    return {Code::kInvalid, "Bad parameters: you must choose at least one stream"};

  out.stream = !query.has("stream") || flag(query, "stream");
  out.one_shot = flag(query, "one-shot");
  return {};
}

}  // namespace

Result<Request> parse_request(const http::Request& from) {
  constexpr std::string_view kContainers = "/containers/";
  const std::string_view asked = without_version(from.path);

  Request out;
  std::string path(asked);
  if (const size_t last = path.rfind('/'); path.starts_with(kContainers) && last >= kContainers.size()) {
    const size_t length = last - kContainers.size();
    STEPPE_TRY(out.container, percent_decode(path.substr(kContainers.size(), length)));
    if (out.container.starts_with('/')) out.container.erase(0, 1);
    path.replace(kContainers.size(), length, "ID");
  }

  for (const RouteRow& row : kRoutes) {
    const bool reads = from.method == "GET" || (from.method == "HEAD" && row.route == Route::kPing);
    if (!reads || row.path != path) continue;

    out.route = row.route;
    STEPPE_TRY_VOID(read_parameters(from.query, row, out));
    return out;
  }

  return {Code::kUnsupported,
          std::format("{} {} is not served: Steppe's Docker socket only reads containers, their logs, statistics and "
                      "events",
                      from.method.substr(0, 16), asked.substr(0, kQuotedLength))};
}

}  // namespace steppe::client::docker
