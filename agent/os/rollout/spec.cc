#include "agent/os/rollout/spec.h"

#include <algorithm>
#include <format>

#include "agent/model/cron.h"
#include "init/base/text.h"

namespace steppe::rollout {
namespace {

using namespace std::chrono_literals;

constexpr int64_t kLargestAmount = 1'000'000;
constexpr Duration kLongestWait = 24h * 365;
constexpr uint64_t kLeastBandwidth = 1024;

Error bad_setting(std::string_view name, std::string_view what) {
  return {Code::kInvalid, std::format("{}: {}", name, what)};
}

Result<int64_t> number_of_amount(std::string_view amount) {
  return parse_int(amount.ends_with('%') ? amount.substr(0, amount.size() - 1) : amount);
}

Result<> check_amount(std::string_view name, std::string_view amount) {
  const Result<int64_t> number = number_of_amount(amount);
  if (number.ok() && *number >= 1 && *number <= (amount.ends_with('%') ? 100 : kLargestAmount)) return {};
  return bad_setting(name, std::format(R"("{}" is no amount of nodes: expected one such as 3 or "10%")", amount));
}

Result<> check_durations(const schema::RolloutSpec& spec) {
  const std::pair<std::string_view, int64_t> durations[] = {{"wave_pause", spec.wave_pause()},
                                                            {"window_duration", spec.window_duration()},
                                                            {"soak", spec.soak()},
                                                            {"healthy_deadline", spec.healthy_deadline()},
                                                            {"drain_deadline", spec.drain_deadline()},
                                                            {"lease_deadline", spec.lease_deadline()}};
  for (const auto& [name, nanoseconds] : durations) {
    if (nanoseconds < 0 || Duration(nanoseconds) > kLongestWait) {
      return bad_setting(name, "expected a duration between 0 and a year");
    }
  }
  return {};
}

Result<> check_window(const schema::RolloutSpec& spec) {
  if (spec.window().empty() != (spec.window_duration() == 0)) {
    return bad_setting("window", R"(goes with window_duration: when it opens ("0 2 * * *"), and for how long ("3h"))");
  }
  if (spec.window().empty()) return {};
  STEPPE_TRY_VOID(model::CronExpression::parse(spec.window()).wrap("window"));
  STEPPE_TRY_VOID(model::find_time_zone(spec.time_zone()).wrap("time_zone"));
  return {};
}

}  // namespace

Result<> complete_spec(schema::RolloutSpec& spec) {
  if (spec.image().empty()) return bad_setting("image", "is missing: a version or digest of `steppe image list`");
  return complete_limits(spec);
}

Result<> complete_limits(schema::RolloutSpec& spec) {
  if (!spec.has_canaries()) spec.set_canaries(1);
  if (spec.max_unavailable().empty() && !spec.waves().empty()) spec.set_max_unavailable("1");
  if (!spec.waves().empty() && *spec.waves().rbegin() != "100%") spec.add_waves("100%");
  if (spec.time_zone().empty()) spec.set_time_zone("UTC");
  if (!spec.has_soak()) spec.set_soak(Duration(1min).count());
  if (spec.healthy_deadline() == 0) spec.set_healthy_deadline(Duration(10min).count());
  if (spec.drain_deadline() == 0) spec.set_drain_deadline(Duration(1h).count());
  // A machine tries an image three times, for five minutes each, before it falls back.
  if (spec.lease_deadline() == 0) spec.set_lease_deadline(Duration(30min).count());
  if (!spec.check_job().empty() && spec.check_namespace().empty()) spec.set_check_namespace("default");

  if (spec.canaries() < 0) return bad_setting("canaries", "expected 0 or more");
  if (spec.max_failures() < 0) return bad_setting("max_failures", "expected 0 or more");
  if (spec.bandwidth() != 0 && spec.bandwidth() < kLeastBandwidth) {
    return bad_setting("bandwidth", R"(expected bytes a second, 1 KiB at least, such as "10MiB")");
  }
  if (!spec.max_unavailable().empty()) STEPPE_TRY_VOID(check_amount("max_unavailable", spec.max_unavailable()));
  if (!spec.max_unavailable_per_rack().empty()) {
    STEPPE_TRY_VOID(check_amount("max_unavailable_per_rack", spec.max_unavailable_per_rack()));
  }
  for (const std::string& wave : spec.waves()) STEPPE_TRY_VOID(check_amount("waves", wave));
  STEPPE_TRY_VOID(check_durations(spec));
  return check_window(spec);
}

int64_t amount_of(std::string_view amount, int64_t all) {
  const int64_t number = number_of_amount(amount).value_or(1);
  return amount.ends_with('%') ? std::max<int64_t>(1, all * number / 100) : number;
}

bool window_is_open(const schema::RolloutSpec& spec, WallTime now) {
  if (spec.window().empty()) return true;
  const Result<model::CronExpression> opens = model::CronExpression::parse(spec.window());
  const Result<model::UtcOffset> zone = model::find_time_zone(spec.time_zone());
  if (!opens.ok() || !zone.ok()) return false;  // a leader without the zone's file
  const std::optional<WallTime> opened = opens->next(now + Duration(-spec.window_duration()), *zone);
  return opened && *opened <= now;
}

}  // namespace steppe::rollout
