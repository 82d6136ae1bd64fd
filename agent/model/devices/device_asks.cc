#include "agent/model/devices/device_asks.h"

#include <algorithm>
#include <format>

#include "agent/schema/job.pb.h"
#include "init/base/text.h"

namespace steppe::model {
namespace {

std::vector<std::string_view> names_asking_for_all(const schema::Task& task) {
  const auto found = task.meta().find(kAllDevicesKey);
  if (found == task.meta().end()) return {};

  std::vector<std::string_view> names = split(found->second, ',');
  for (std::string_view& name : names) name = trim(name);
  return names;
}

Result<> check_task_asks(const schema::Task& task) {
  for (const std::string_view name : names_asking_for_all(task)) {
    if (std::ranges::count(task.resources().devices(), name, &schema::RequestedDevice::name) == 1) continue;
    return {Code::kInvalid,
            std::format(R"(task "{0}": meta {1} names "{2}", so its resources need exactly one block device "{2}")",
                        task.name(), kAllDevicesKey, name)};
  }
  return {};
}

}  // namespace

bool asks_for_all(const schema::Task& task, const schema::RequestedDevice& ask) {
  return std::ranges::contains(names_asking_for_all(task), std::string_view(ask.name()));
}

Result<> check_device_asks(const schema::Job& job) {
  for (const schema::TaskGroup& group : job.task_groups()) {
    if (job.meta().contains(kAllDevicesKey) || group.meta().contains(kAllDevicesKey))
      return {Code::kInvalid, std::format("move meta {} to the task that has the device block", kAllDevicesKey)};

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
