#include <format>

#include "agent/cli/core/input_file.h"
#include "agent/cli/data/commands.h"
#include "agent/schema/backups.pb.h"
#include "init/base/text.h"

namespace steppe::cli {
namespace {

constexpr const char* kScheduleRoute = "/v1/operator/snapshot/schedule";

// The servers keep what the request leaves out.
Result<schema::SnapshotScheduleRequest> schedule_of(Environment environment, const Flags& flags,
                                                    const schema::SnapshotScheduleStatus& before) {
  STEPPE_TRY(const Duration interval,
             parse_duration(flags.text("interval", format_duration(Duration(before.interval())))).wrap("-interval"));
  STEPPE_TRY(const int64_t retain, flags.count("retain", before.retain()));
  if (interval == Duration::zero()) return {Code::kInvalid, "the interval must be from 5s to a year"};
  if (retain == 0) return {Code::kInvalid, "-retain must be at least 1"};

  schema::SnapshotScheduleRequest request;
  schema::SnapshotSchedule& schedule = *request.mutable_schedule();
  schedule.set_target(flags.words()[0]);
  schedule.set_interval(interval.count());
  schedule.set_retain(retain);
  if (flags.given("s3-endpoint")) schedule.set_endpoint(flags.text("s3-endpoint"));
  if (flags.given("s3-region")) schedule.set_region(flags.text("s3-region"));
  if (flags.given("s3-ca-file")) schedule.set_ca_certificate("");
  if (!flags.text("s3-ca-file").empty()) {
    STEPPE_TRY(*schedule.mutable_ca_certificate(), read_unchecked_text(flags.text("s3-ca-file"), Bytes::kib(48)));
  }

  if (schedule.target().starts_with("s3://")) {
    schedule.set_access_key_id(environment["AWS_ACCESS_KEY_ID"]);
    schedule.set_secret_access_key(environment["AWS_SECRET_ACCESS_KEY"]);
    if (!schedule.access_key_id().empty()) schedule.set_session_token(environment["AWS_SESSION_TOKEN"]);
  }
  return request;
}

int show_schedule(Context& context, const Flags& flags, const schema::SnapshotScheduleStatus& status) {
  if (flags.on("json")) return print_json(context, status);

  std::vector<Row> rows{
      {"Target", status.target()},
      {"Interval", format_duration(Duration(status.interval()))},
      {"Retain", std::to_string(status.retain())},
      {"Last Snapshot", std::format("{} ({}, read back)", status.last_file(), size_text(status.last_bytes()))},
      {"Saved", std::format("{} by {}", date(status.last_success()), status.last_server())},
      {"Next Due", date(status.last_success() + status.interval())}};
  if (status.failing_since() != 0) {
    rows.push_back({"Failing Since", date(status.failing_since())});
    rows.push_back({"Error", status.error()});
  }
  context.ui().line(key_values(rows));
  return 0;
}

}  // namespace

io::Task<int> schedule_set(Context& context, const Flags& flags) {
  if (flags.words().size() != 1)
    co_return misused(context, "This command takes one argument: a directory or s3://BUCKET/PREFIX");

  // UPGRADE-FROM(0.3.0): its leader takes no request without an interval and a retention.
  schema::SnapshotScheduleStatus before;
  const Result<> got = co_await context.get_into(kScheduleRoute, {}, &before);
  if (!got.ok() && got.error().code() != Code::kNotFound) co_return fail(context, "scheduling snapshots", got.error());
  if (!got.ok()) {
    before.set_interval(Duration(std::chrono::hours(1)).count());
    before.set_retain(48);
  }

  const auto request = schedule_of(context.environment(), flags, before);
  if (!request.ok()) co_return misused(context, request.error().message());

  schema::SnapshotScheduleStatus status;
  const Result<> set = co_await context.put_into(kScheduleRoute, {}, *request, &status);
  if (!set.ok()) co_return fail(context, "scheduling snapshots", set.error());

  show_schedule(context, flags, status);
  if (!status.printed_key_id().empty()) co_return 0;
  context.ui().line(
      std::format("\nA new cluster also needs the recovery key, which no snapshot holds. Keep it elsewhere:\n"
                  "see `{} operator root keyring recovery-key -h`.",
                  context.program()));
  co_return 0;
}

io::Task<int> schedule_status(Context& context, const Flags& flags) {
  if (!flags.words().empty()) co_return misused(context, kNoArguments);

  schema::SnapshotScheduleStatus status;
  const Result<> got = co_await context.get_into(kScheduleRoute, {}, &status);
  co_return got.ok() ? show_schedule(context, flags, status) : fail(context, "reading the schedule", got.error());
}

io::Task<int> schedule_run(Context& context, const Flags& flags) {
  if (!flags.words().empty()) co_return misused(context, kNoArguments);

  schema::SnapshotScheduleStatus status;
  const Result<> saved =
      co_await context.put_into(std::string(kScheduleRoute) + "/run", {}, schema::SnapshotScheduleRequest(), &status);
  co_return saved.ok() ? show_schedule(context, flags, status) : fail(context, "saving a snapshot", saved.error());
}

io::Task<int> schedule_delete(Context& context, const Flags& flags) {
  if (!flags.words().empty()) co_return misused(context, kNoArguments);

  const auto deleted = co_await context.request("DELETE", kScheduleRoute, {});
  if (!deleted.ok()) co_return fail(context, "deleting the schedule", deleted.error());
  context.ui().line("Snapshots are no longer scheduled. The saved ones are kept");
  co_return 0;
}

}  // namespace steppe::cli
