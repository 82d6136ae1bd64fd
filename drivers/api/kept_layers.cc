#include "drivers/api/kept_layers.h"

#include <format>

#include "init/base/text.h"

namespace steppe::drivers {
namespace {

constexpr std::string_view kKeptSuffix = ".kept";
constexpr const char* kLowerLayersFile = "layers";

}  // namespace

std::string kept_layer_path(std::string_view attempt) {
  return std::format("roots/{}{}", attempt.substr(0, attempt.rfind('.')), kKeptSuffix);
}

Result<kernel::Beneath> open_kept_layer(const kernel::Beneath& data_root, std::string_view attempt,
                                        const std::vector<std::string>& layers) {
  const std::string path = kept_layer_path(attempt);
  STEPPE_TRY_VOID(data_root.make_directories(path, 0700));
  STEPPE_TRY(kernel::Beneath kept, data_root.sub(path));

  const std::string wanted = join(layers, "\n");
  const Result<std::string> known = kept.read(kLowerLayersFile, Bytes::mib(1));
  if (known.ok() && *known == wanted) return kept;
  if (!known.ok() && known.error().code() != Code::kNotFound) return known.error();

  STEPPE_TRY_VOID(kept.remove_tree("upper"));
  STEPPE_TRY_VOID(kept.write(kLowerLayersFile, as_bytes(wanted), 0600, kernel::Beneath::Sync::kYes));
  return kept;
}

Result<> hand_over_kept_layers(const std::string& roots, std::string_view from_alloc, std::string_view to_alloc) {
  const Result<kernel::Beneath> directory = kernel::Beneath::at(roots);
  if (!directory.ok()) return {};

  STEPPE_TRY(const auto entries, directory->list(""));
  for (const kernel::DirectoryEntry& entry : entries) {
    if (!entry.name.starts_with(from_alloc) || !entry.name.ends_with(kKeptSuffix)) continue;
    const std::string name = std::string(to_alloc) + entry.name.substr(from_alloc.size());
    if (directory->stat(name).ok()) continue;

    // The start of another task may have moved it meanwhile.
    const Result<> moved = directory->move(entry.name, *directory, name);
    if (!moved.ok() && moved.error().code() != Code::kNotFound) return moved;
  }
  return {};
}

Result<> remove_kept_layers(const std::string& roots, std::string_view alloc_id) {
  const Result<kernel::Beneath> directory = kernel::Beneath::at(roots);
  if (!directory.ok()) return {};

  STEPPE_TRY(const auto entries, directory->list(""));
  for (const kernel::DirectoryEntry& entry : entries) {
    if (entry.name.starts_with(alloc_id) && entry.name.ends_with(kKeptSuffix))
      STEPPE_TRY_VOID(directory->remove_tree(entry.name));
  }
  return {};
}

}  // namespace steppe::drivers
