#include "agent/model/groups/image_volumes.h"

#include <algorithm>
#include <cctype>
#include <format>

#include "agent/model/settings/job_settings.h"
#include "init/base/bytes.h"

namespace steppe::model {
namespace {

constexpr size_t kMaxImageVolumeName = 200;
constexpr std::string_view kBeforePath = "_at_";

std::string volume_prefix_of(ServiceOfProject owner) {
  return name_for_path(std::format("{}_{}", owner.project, owner.service));
}

}  // namespace

bool keeps_image_volumes(const schema::Job& job) { return job_settings::kCompose.of(job).is_on(); }

std::string name_for_path(std::string_view path) {
  if (path.starts_with("./")) path.remove_prefix(2);
  while (path.starts_with('/')) path.remove_prefix(1);

  std::string out;
  for (const unsigned char c : path) {
    if (c == '/') out += '.';
    else if ((c < 128 && std::isalnum(c) != 0) || c == '_' || c == '-') out += static_cast<char>(c);
    else out += std::format("_{:02x}", c);
  }
  return out;
}

std::string image_volume_name(ServiceOfProject owner, uint64_t index, std::string_view path) {
  const std::string replica = index == 0 ? "" : std::format(".{}", index);
  std::string name = std::format("{}{}{}{}", volume_prefix_of(owner), replica, kBeforePath, name_for_path(path));
  if (name.size() <= kMaxImageVolumeName) return name;

  const std::string checksum = std::format("-{:08x}", crc32c(as_bytes(name)));
  return name.substr(0, kMaxImageVolumeName - checksum.size()) + checksum;
}

std::optional<std::string> image_volume_path(ServiceOfProject owner, std::string_view name) {
  const std::string prefix = volume_prefix_of(owner);
  if (!name.starts_with(prefix)) return std::nullopt;

  name.remove_prefix(prefix.size());
  if (name.starts_with('.')) name.remove_prefix(std::min(name.find_first_not_of("0123456789", 1), name.size()));
  if (!name.starts_with(kBeforePath)) return std::nullopt;

  std::string path = std::format("/{}", name.substr(kBeforePath.size()));
  std::ranges::replace(path, '.', '/');
  for (size_t dot = path.find("_2e"); dot != std::string::npos; dot = path.find("_2e", dot)) path.replace(dot, 3, ".");
  return path;
}

}  // namespace steppe::model
