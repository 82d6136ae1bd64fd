#include "agent/volumes/imports.h"

#include <algorithm>
#include <functional>

#include "agent/state/tables/tables.h"

namespace steppe::volumes {
namespace {

std::vector<schema::Home> homes_without_job(const state::Snapshot& snapshot, std::string_view space,
                                            const std::string& volume) {
  std::vector<schema::Home> homes = homes_with(snapshot, space, {.kind = model::kNamedVolume, .name = volume});
  std::erase_if(
      homes, [&](const schema::Home& home) { return !home.job_id().empty() || home_copy(snapshot, home) == nullptr; });
  return homes;
}

}  // namespace

std::vector<std::string> nodes_with_import(const state::Snapshot& snapshot, std::string_view space,
                                           const std::string& volume) {
  std::vector<schema::Home> homes = homes_without_job(snapshot, space, volume);
  const auto is_imported = [](const schema::Home& home) {
    return std::ranges::any_of(home.copies(), &schema::HomeCopy::restored);
  };
  if (std::ranges::none_of(homes, is_imported)) return {};

  std::ranges::sort(homes, std::greater(), [&](const schema::Home& home) {
    return std::pair(is_imported(home), snapshot.item(tables::kHomes, home_key(home))->modify_index());
  });

  std::vector<std::string> nodes;
  nodes.reserve(homes.size());
  for (const schema::Home& home : homes) nodes.push_back(home.copies(0).node_id());
  return nodes;
}

std::vector<schema::Home> imports_taken_by(const state::Snapshot& snapshot, const schema::Home& writer) {
  std::vector<schema::Home> taken;
  for (const schema::HomeData& data : writer.copies(0).data()) {
    if (data.kind() != model::kNamedVolume) continue;

    for (schema::Home& home : homes_without_job(snapshot, writer.namespace_(), data.name())) {
      if (home.copies(0).node_id() != writer.copies(0).node_id() || home.copies(0).moved_from().empty()) continue;
      home.mutable_copies()->DeleteSubrange(0, 1);
      taken.push_back(std::move(home));
    }
  }
  return taken;
}

}  // namespace steppe::volumes
