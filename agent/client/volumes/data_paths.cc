#include "agent/client/volumes/data_paths.h"

#include <algorithm>
#include <array>
#include <filesystem>
#include <format>

#include "agent/client/volumes/mkdir_plugin.h"
#include "agent/model/group_data.h"
#include "agent/volumes/offers.h"
#include "init/sys/kernel/host_path.h"
#include "init/sys/tree/tree_walk.h"

namespace steppe::client {
namespace {

constexpr std::array<std::string_view, 5> kPathsWithoutData{"/dev", "/proc", "/sys", "/run", "/var/run"};

std::string normal_data_path(const std::filesystem::path& path) { return (path / "").lexically_normal().parent_path(); }

Result<> check_holds_data(const std::string& path) {
  const auto holds_it = [&](std::string_view tree) { return kernel::path_lies_in(path, tree); };
  if (path != "/" && std::ranges::none_of(kPathsWithoutData, holds_it)) return {};
  return {Code::kDenied, std::format("host path {} belongs to the node's system", path)};
}

Result<> check_not_the_agents(const VolumeSettings& settings, const std::string& path) {
  for (const std::string& own : settings.own_dirs) {
    if (own.empty() || (!kernel::path_lies_in(path, own) && !kernel::path_lies_in(own, path))) continue;
    return {Code::kDenied, std::format("host path {} overlaps the agent's own directory {}", path, own)};
  }
  return {};
}

Result<std::string> host_path_on_node(const VolumeSettings& settings, const std::string& written) {
  if (!written.starts_with('/') || written.contains('\0'))
    return Error(Code::kInvalid, std::format("\"{}\" is not an absolute path", written));
  if (!settings.allow_host_paths) {
    return Error(Code::kDenied,
                 "host paths are not allowed on this node (plugin \"docker\" { config { volumes { enabled = true } } } "
                 "allows them)");
  }

  const std::string path = normal_data_path(written);
  STEPPE_TRY_VOID(check_holds_data(path));
  STEPPE_TRY_VOID(check_not_the_agents(settings, settings.host_path_root + path));
  return settings.host_path_root + path;
}

}  // namespace

Result<std::string> data_path(const NodeLink& node, std::string_view space, const schema::HomeData& data) {
  if (data.kind() == model::kHostPath) return host_path_on_node(node.settings, data.name());

  if (data.kind() == model::kNamedVolume) {
    const std::string below = std::format("{}/{}", space, data.name());
    if (!kernel::is_plain_path(below) || std::ranges::count(below, '/') != 1)
      return Error(Code::kInvalid, std::format("\"{}\" is not the name of a volume", data.name()));
    return node.settings.named_dir + "/" + below;
  }

  if (data.kind() != model::kHostVolume)
    return Error(Code::kInvalid, std::format("\"{}\" is not a kind of data that has a path", data.kind()));
  const auto* found = volumes::find_own_offer(*node.client->context.node, space, data.name());
  if (found == nullptr) return Error(Code::kNotFound, std::format("the node offers no volume {}", data.name()));
  if (found->read_only()) return Error(Code::kDenied, std::format("volume {} is read-only on the node", data.name()));
  return found->path();
}

Result<std::string> resolve_host_path(const VolumeSettings& settings, const std::string& path) {
  std::error_code failed;
  std::string real = normal_data_path(std::filesystem::weakly_canonical(path, failed));
  if (failed) return Error::from_errno(failed.value(), "resolve " + path);

  if (!settings.host_path_root.empty()) {
    const std::string root = normal_data_path(std::filesystem::weakly_canonical(settings.host_path_root, failed));
    if (failed || real == root || !kernel::path_lies_in(real, root))
      return Error(Code::kDenied, std::format("host path {} leads out of {}", path, settings.host_path_root));
  }

  STEPPE_TRY_VOID(check_holds_data(real));
  STEPPE_TRY_VOID(check_not_the_agents(settings, real));
  return real;
}

Result<> make_data_directory(const VolumeSettings& settings, std::string_view kind, const std::string& path) {
  if (kind == model::kNamedVolume) {
    STEPPE_TRY(const kernel::Beneath all, open_on_disk(settings.named_dir));
    return all.make_directories(path.substr(settings.named_dir.size() + 1), 0755);
  }
  if (kind != model::kHostPath) return {};

  std::error_code failed;
  if (!settings.host_path_root.empty()) {
    std::filesystem::create_directories(settings.host_path_root, failed);  // Opening it says what is wrong.
    STEPPE_TRY_VOID(open_on_disk(settings.host_path_root));
  }
  std::filesystem::create_directories(path, failed);
  if (failed) return Error::from_errno(failed.value(), "make " + path);
  return {};
}

}  // namespace steppe::client
