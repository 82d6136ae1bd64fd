#include "agent/compose/kept_sources.h"

#include <algorithm>
#include <format>

#include "init/base/bytes.h"
#include "init/base/text.h"

namespace steppe::compose {
namespace {

constexpr size_t kMaxKeptSources = 6, kMaxKeptBytes = 63 << 10;

struct KeptSource {
  std::string compose, env, checksum;
};

// Comments say where a file is from, and make no new version.
std::string checksum_of(std::string_view job_file) {
  uint32_t sum = 0;
  for (const std::string_view line : split(job_file, '\n')) {
    if (!line.starts_with('#')) sum = crc32c(as_bytes(line), sum);
  }
  return std::format("{:08x}", sum);
}

std::string item_at(std::string_view name, size_t position) {
  return position == 0 ? std::string(name) : std::format("{}__{}", name, position + 1);
}

std::vector<KeptSource> sources_in(const Items& kept) {
  std::vector<KeptSource> sources;
  while (kept.contains(item_at("Compose", sources.size()))) {
    const auto text_of = [&](std::string_view name) {
      const auto found = kept.find(item_at(name, sources.size()));
      return found == kept.end() ? std::string() : found->second;
    };
    sources.push_back({text_of("Compose"), text_of("Env"), text_of("Job")});
  }
  return sources;
}

}  // namespace

Items keep_source(const Items& kept, const PastedFile& source, std::string_view job_file,
                  std::string_view deployed_file) {
  const KeptSource newest{source.compose, source.env, checksum_of(job_file)};
  const std::string deployed = deployed_file.empty() ? "" : checksum_of(deployed_file);

  std::vector<KeptSource> sources = sources_in(kept);
  if (!sources.empty() && sources[0].checksum.empty()) sources[0].checksum = deployed;
  std::erase_if(sources, [&](const auto& one) { return one.checksum.empty() || one.checksum == newest.checksum; });
  std::ranges::stable_partition(sources, [&](const KeptSource& one) { return one.checksum == deployed; });
  sources.insert(sources.begin(), newest);

  Items out;
  size_t bytes = 0;
  for (size_t i = 0; i < std::min(sources.size(), kMaxKeptSources); ++i) {
    bytes += sources[i].compose.size() + sources[i].env.size();
    if (bytes > kMaxKeptBytes) break;

    out[item_at("Compose", i)] = sources[i].compose;
    out[item_at("Env", i)] = sources[i].env;
    out[item_at("Job", i)] = sources[i].checksum;
  }
  return out;
}

std::optional<PastedFile> kept_source(const Items& kept, std::string_view job_file) {
  const std::string wanted = checksum_of(job_file);
  for (const KeptSource& one : sources_in(kept)) {
    if (one.checksum.empty() || one.checksum == wanted) return PastedFile{one.compose, one.env};
  }
  return std::nullopt;
}

}  // namespace steppe::compose
