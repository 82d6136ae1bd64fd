#include "agent/volumes/moment/manifest_file.h"

#include <algorithm>
#include <cctype>
#include <format>
#include <set>

#include "agent/lib/url/percent_encoding.h"
#include "agent/schema/codec.h"
#include "init/sys/tree/tree_walk.h"
#include "init/upgrade/sha256.h"

namespace steppe::volumes {
namespace {

constexpr Bytes kLargestManifest = Bytes::mib(1);
constexpr size_t kLongestDirectoryName = 200;

}  // namespace

std::string moment_directory_name(const schema::HomeData& data) {
  std::string name = data.kind() + " ";
  std::ranges::replace(name, ' ', '-');
  name += percent_encode(data.name(), "-._");

  if (name.size() <= kLongestDirectoryName) return name;
  return std::format("{}~{:.32}", name.substr(0, kLongestDirectoryName), hex(upgrade::sha256(as_bytes(name))));
}

Result<schema::MomentManifest> read_manifest(const kernel::Beneath& moment) {
  STEPPE_TRY(const std::string text, moment.read(kManifestFile, kLargestManifest));
  schema::MomentManifest manifest;
  if (const Result<> read = schema::read_json(text, &manifest); !read.ok())
    return Error(Code::kCorrupt, std::format("{} is damaged: {}", kManifestFile, read.error().message()));
  if (manifest.id().empty() || manifest.volumes().empty())
    return Error(Code::kCorrupt, std::format("{} lacks its ID or volumes", kManifestFile));

  std::set<std::string> names;
  for (const schema::MomentVolume& volume : manifest.volumes()) {
    const std::string& name = volume.directory();
    if (!kernel::is_plain_path(name) || name.contains('/') || !names.insert(name).second || !moment.sub(name).ok())
      return Error(Code::kCorrupt, std::format("the copy lacks {} {}", volume.data().kind(), volume.data().name()));
  }
  return manifest;
}

Result<> write_manifest(const kernel::Beneath& moment, const schema::MomentManifest& manifest) {
  const std::string text = schema::write_json(manifest) + "\n";
  return moment.write(kManifestFile, as_bytes(text), 0600);
}

}  // namespace steppe::volumes
