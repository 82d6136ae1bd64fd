#include "agent/model/devices/device_asks.h"

#include <algorithm>
#include <format>

#include "agent/model/settings/job_settings.h"
#include "agent/schema/job.pb.h"

namespace steppe::model {
namespace {

Result<> check_task_asks(const schema::Task& task) {
  for (const std::string_view name : job_settings::kAllDevices.of(task).list()) {
    if (std::ranges::count(task.resources().devices(), name, &schema::RequestedDevice::name) == 1) continue;
    return {Code::kInvalid,
            std::format(R"(task "{0}": meta {1} names "{2}", so its resources need exactly one block device "{2}")",
                        task.name(), job_settings::kAllDevices.key, name)};
  }
  return {};
}

}  // namespace

bool asks_for_all(const schema::Task& task, const schema::RequestedDevice& ask) {
  return std::ranges::contains(job_settings::kAllDevices.of(task).list(), std::string_view(ask.name()));
}

Result<> check_device_asks(const schema::Job& job) {
  for (const schema::TaskGroup& group : job.task_groups()) {
    for (const schema::Task& task : group.tasks())
      STEPPE_TRY_VOID(check_task_asks(task).wrap(std::format("group \"{}\"", group.name())));
  }
  return {};
}

bool device_name_matches(std::string_view requested, DeviceName device) {
  const size_t first = requested.find('/');
  if (first == std::string_view::npos) return requested == device.type;
  if (requested.substr(0, first) != device.vendor) return false;

  const std::string_view rest = requested.substr(first + 1);
  const size_t second = rest.find('/');
  if (second == std::string_view::npos) return rest == device.type;
  return rest.substr(0, second) == device.type && rest.substr(second + 1) == device.model;
}

}  // namespace steppe::model
