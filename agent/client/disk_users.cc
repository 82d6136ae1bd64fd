#include "agent/client/disk_users.h"

#include <algorithm>
#include <format>

#include "init/base/or_default.h"
#include "init/base/text.h"
#include "init/sys/kernel/beneath.h"
#include "init/sys/kernel/file_access.h"

namespace steppe::client {
namespace {

constexpr uint64_t kMostMeasuredEntries = 200'000;  // of one user
constexpr size_t kUsersNamed = 3;

uint64_t device_of(const kernel::Beneath& directory) { return or_default(directory.stat(".")).device; }

void add_users(const kernel::Beneath& directory, const std::string& name, int depth, uint64_t device,
               std::vector<DiskUser>& users) {
  if (device_of(directory) != device) return;
  if (depth == 0)
    return users.push_back({name, or_default(kernel::tree_usage(directory, ".", kMostMeasuredEntries)).bytes});

  for (const kernel::DirectoryEntry& entry : or_default(directory.list("", 1000))) {
    const Result<kernel::Beneath> below = directory.sub(entry.name);
    if (below.ok()) add_users(*below, name + entry.name + (depth > 1 ? "/" : ""), depth - 1, device, users);
    else users.push_back({name + entry.name, or_default(directory.stat(entry.name)).disk});
  }
}

// Each is "NAME (SIGN SIZE MiB)".
std::vector<std::string> name_largest(std::vector<DiskUser> users, std::string_view sign) {
  std::erase_if(users, [](const DiskUser& user) { return user.used < Bytes::mib(1); });
  std::ranges::stable_sort(users, std::greater(), &DiskUser::used);
  users.resize(std::min(users.size(), kUsersNamed));

  std::vector<std::string> named;
  named.reserve(users.size());
  for (const DiskUser& user : users)
    named.push_back(std::format("{} ({}{} MiB)", to_utf8(user.name), sign, user.used.count >> 20));
  return named;
}

}  // namespace

std::vector<DiskUser> measure_places(const std::vector<DiskPlaces>& places, const std::string& on) {
  const Result<kernel::Beneath> disk = kernel::Beneath::at(on);
  std::vector<DiskUser> users;
  for (const DiskPlaces& place : places) {
    const Result<kernel::Beneath> top = kernel::Beneath::at(place.path);
    if (top.ok() && disk.ok()) add_users(*top, place.label, place.depth, device_of(*disk), users);
  }
  return users;
}

std::string describe_full_disk(Bytes available, std::vector<DiskUser> users) {
  const std::vector<std::string> named = name_largest(std::move(users), "");
  return std::format(
      "the data disk has {} MiB left; {}", available.count >> 20,
      named.empty() ? "no allocation, volume or image takes the space" : "the largest users are " + join(named, ", "));
}

std::string describe_filling_disk(Bytes available, const std::vector<DiskUser>& before, std::vector<DiskUser> users) {
  std::vector<DiskUser> growth;
  for (const DiskUser& user : users) {
    const auto earlier = std::ranges::find(before, user.name, &DiskUser::name);
    if (earlier != before.end() && earlier->used < user.used)
      growth.push_back({user.name, {user.used.count - earlier->used.count}});
  }

  const std::vector<std::string> growing = name_largest(std::move(growth), "+");
  const std::string largest = describe_full_disk(available, std::move(users));
  return growing.empty() ? largest : std::format("{}; growing: {}", largest, join(growing, ", "));
}

}  // namespace steppe::client
