#include "agent/cli/declared_kinds/kinds.h"

#include "agent/cli/declared_blocks/block_writer.h"
#include "agent/cli/declared_blocks/cluster_blocks.h"
#include "agent/cli/declared_kinds/api_kind.h"

namespace steppe::cli::declared {

std::vector<Kind> cluster_kinds() {
  // Backups come first, so that a target that cannot be written stops `apply` before any change.
  std::vector<Kind> all;
  for (const auto part : {kinds::safety_kinds, kinds::setting_kinds, kinds::tenancy_kinds, kinds::access_kinds,
                          kinds::network_kinds, kinds::machine_kinds}) {
    for (const Kind& kind : part()) all.push_back(kind);
  }
  all.insert(all.end(), {kinds::host_volume_kind(), kinds::csi_volume_kind(), kinds::profile_kind()});
  return all;
}

Result<std::vector<Block>> blocks_in(Folder& folder, std::string_view type) {
  std::vector<Block> found;
  if (!folder.has(kSharedFile)) return found;

  if (!folder.shared_file().has_value()) {
    STEPPE_TRY(std::string text, folder.read(std::string(kSharedFile)));
    STEPPE_TRY(folder.shared_file(), read_blocks({std::string(kSharedFile), std::move(text)}));
  }

  for (const Block& block : *std::any_cast<std::vector<Block>>(&folder.shared_file())) {
    if (block.type->name == type) found.push_back(block);
  }
  return found;
}

Result<std::string> folder_name(Folder& folder) {
  STEPPE_TRY(const std::vector<Block> blocks, blocks_in(folder, "folder"));
  return blocks.empty() ? std::string() : at(blocks.front().value, "Name").text();
}

std::string folder_block(std::string_view name) {
  return block_text(cluster_block("folder"), json_with("Name", json_text(name)));
}

}  // namespace steppe::cli::declared
