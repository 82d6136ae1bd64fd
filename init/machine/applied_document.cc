#include "init/machine/applied_document.h"

#include <linux/magic.h>
#include <sys/vfs.h>

#include <format>
#include <ranges>

#include "init/machine/machine_config.h"

namespace steppe::machine {
namespace {

// The better one first.
constexpr const char* kPlaces[] = {"state/config", "run/steppe/applied"};

bool in_memory(int fd) {
  struct statfs information;
  return ::fstatfs(fd, &information) == 0 && information.f_type == TMPFS_MAGIC;
}

}  // namespace

std::vector<AppliedPlace> applied_places(const std::string& root) {
  std::vector<AppliedPlace> out;
  Result<kernel::Beneath> top = kernel::Beneath::at(root, kernel::Beneath::Links::kFollow);
  for (const char* path : kPlaces) {
    if (!top.ok() || !top->make_directories(path, 0700).ok()) continue;
    Result<kernel::Beneath> directory = top->sub(path);
    // A root that cannot be written has such a directory, too.
    if (!directory.ok() || !directory->write(".try", {}, 0600).ok() || !directory->remove_tree(".try").ok()) continue;
    const bool stays = !in_memory(directory->fd());
    out.push_back({*std::move(directory), std::format("/{}/{}", path, kAppliedName), stays});
  }
  return out;
}

Result<AppliedDocument> keep_applied(const std::vector<AppliedPlace>& places, const std::string& text, std::string_view name) {
  Error last(Code::kUnavailable, "there is no place to keep it: neither /state/config nor /run/steppe/applied can be written");
  for (size_t i = 0; i < places.size(); ++i) {
    const AppliedPlace& place = places[i];
    Result<> written = place.directory.write(name, as_bytes(text), 0600, kernel::Beneath::Sync::kYes);
    // One that a full partition sent to the memory would be read before this one.
    for (size_t worse = i + 1; written.ok() && worse < places.size(); ++worse) written = places[worse].directory.remove_tree(name);
    if (written.ok()) return AppliedDocument{place.shown, text, place.stays};
    last = written.error();
  }
  return last;
}

Result<std::optional<AppliedDocument>> read_applied(const std::string& root) {
  STEPPE_TRY(const kernel::Beneath top, kernel::Beneath::at(root, kernel::Beneath::Links::kFollow));
  // A document in memory is newer: the partition had no room for it.
  for (const char* path : std::views::reverse(kPlaces)) {
    Result<kernel::Beneath> directory = top.sub(path);
    if (!directory.ok()) continue;
    Result<std::string> text = directory->read(kAppliedName, Bytes(kMaxConfigBytes));
    if (text.ok()) return std::optional(AppliedDocument{std::format("/{}/{}", path, kAppliedName), *std::move(text), !in_memory(directory->fd())});
    if (text.error().code() != Code::kNotFound) return std::move(text).error();
  }
  return std::optional<AppliedDocument>();
}

}  // namespace steppe::machine
