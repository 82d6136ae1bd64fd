#include "agent/client/backups/restic_watch.h"

#include <filesystem>

#include "agent/volumes/restic/program.h"
#include "agent/volumes/restic/version.h"

namespace steppe::client {
namespace {

constexpr Duration kResticLookPeriod = std::chrono::minutes(1);

std::filesystem::file_time_type time_of_restic() {
  std::error_code missing;
  return std::filesystem::last_write_time(restic::find_program().value_or(""), missing);
}

}  // namespace

io::Task<void> ResticWatch::start() {
  node_.client->spawn(follow_program(node_.client->stop));
  co_return;
}

void ResticWatch::describe(schema::Node& node) const {
  // UPGRADE-FROM(0.3.0): its servers back a project up as one, and try restores, only on a node with this.
  (*node.mutable_attributes())[restic::kVerifiesAttribute] = "true";
  if (too_old_.empty()) node.mutable_attributes()->erase(restic::kTooOldAttribute);
  else (*node.mutable_attributes())[restic::kTooOldAttribute] = too_old_;
}

io::Task<Result<>> ResticWatch::check(std::stop_token stop) {
  const Result<restic::Version> version = co_await restic::installed_version(node_.loop, stop);
  if (stop.stop_requested()) co_return Error(Code::kCancelled, "restic was not asked for its version");
  const Result<> usable = version.ok() ? restic::check_version(*version) : Result<>(version.error());

  const std::string too_old = version.ok() && !usable.ok() ? usable.error().message() : "";
  if (std::exchange(too_old_, too_old) != too_old) node_.client->refresh_node();
  co_return usable;
}

io::Task<void> ResticWatch::follow_program(std::stop_token stop) {
  std::optional<std::filesystem::file_time_type> checked;
  while (!stop.stop_requested()) {
    const auto time = time_of_restic();
    if (std::exchange(checked, time) != time) (void)co_await check(stop);  // The attribute has the result.
    (void)co_await io::sleep_for(node_.loop, kResticLookPeriod, stop);
  }
}

}  // namespace steppe::client
