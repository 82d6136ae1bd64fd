#include "agent/client/devices/device_choice.h"

#include <algorithm>
#include <format>

namespace steppe::client {
namespace {

constexpr Duration kFirstDeviceRest = std::chrono::minutes(5), kLongestDeviceRest = std::chrono::hours(1);

}  // namespace

DeviceChoice::Chosen DeviceChoice::choose(const TaskDevices& given, const std::vector<drivers::Device>& present,
                                          MonoTime now) const {
  const auto is_healthy = [&](const std::string& id) {
    const auto device = std::ranges::find(present, id, &drivers::Device::id);
    return device != present.end() && device->fault.empty();
  };
  const auto is_resting = [&](const std::string& id) { return rests_.contains(id) && now < rests_.at(id).until; };

  Chosen out{.ids = given.required};
  for (const TaskDevices::Pool& pool : given.pools) {
    std::vector<std::string> healthy, rested;
    std::ranges::copy_if(pool.ids, std::back_inserter(healthy), is_healthy);
    std::ranges::remove_copy_if(healthy, std::back_inserter(rested), is_resting);
    if (healthy.size() < pool.least)
      out.shortage = std::format(R"(The task needs {} of device "{}", and {} of its {} are healthy)", pool.least,
                                 pool.name, healthy.size(), pool.ids.size());

    for (const std::string& id : rested.size() < pool.least ? healthy : rested) {
      if (!std::ranges::contains(out.ids, id)) out.ids.push_back(id);
    }
  }
  return out;
}

void DeviceChoice::note_failure(const std::string& id, MonoTime now) {
  const auto [at, first] = rests_.try_emplace(id);
  Rest& rest = at->second;
  const bool again = !first && now - rest.until < kLongestDeviceRest;

  rest.length = again ? std::clamp(2 * rest.length, kFirstDeviceRest, kLongestDeviceRest) : Duration::zero();
  rest.until = now + rest.length;
}

}  // namespace steppe::client
