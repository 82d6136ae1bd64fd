#include "image/rootfs/firmware.h"

#include <algorithm>
#include <format>
#include <map>
#include <set>

#include "image/rootfs/modinfo.h"
#include "image/spec/module_needs.h"
#include "init/base/text.h"

namespace steppe::rootfs {
namespace {

using Names = std::set<std::string>;
using NamesByModule = std::map<std::string, Names>;

// The names by which the kernel can load the tree's firmware. A link that leads nowhere is none.
Names firmware_in(const fs::Tree& tree) {
  Names names;
  for (const auto& [path, node] : tree.nodes()) {
    for (const std::string_view directory : {"usr/lib/firmware/", "lib/firmware/"}) {
      if (!path.starts_with(directory) || node.kind == fs::NodeKind::kDirectory || !tree.resolve(path).ok()) continue;

      const bool is_compressed = path.ends_with(".xz") || path.ends_with(".zst");
      names.insert(path.substr(0, is_compressed ? path.rfind('.') : path.size()).substr(directory.size()));
    }
  }
  return names;
}

Result<NamesByModule> firmware_named_in(const fs::Tree& tree) {
  NamesByModule named;
  for (const auto& [path, node] : tree.nodes()) {
    if (!path.starts_with("usr/lib/modules/") || !path.ends_with(".ko") || node.kind != fs::NodeKind::kFile) continue;

    STEPPE_TRY(const ModuleInfo info, read_modinfo(as_bytes(node.bytes())).wrap(path));
    named[info.name] = Names(info.firmware.begin(), info.firmware.end());
  }
  return named;
}

// Modules name patterns too.
bool has_like(const Names& present, std::string_view pattern) {
  return std::ranges::any_of(present, [&](const std::string& name) { return glob_match(pattern, name); });
}

bool is_excused(const std::string& name, const Names& present, const spec::TextList& waived) {
  const auto is_optional = [&](const spec::OptionalFirmware& row) {
    return glob_match(row.files, name) && (row.given.empty() || has_like(present, row.given));
  };
  return std::ranges::any_of(spec::optional_firmware(), is_optional) ||
         std::ranges::any_of(waived, [&](const std::string& pattern) { return glob_match(pattern, name); });
}

// "tigon/tg3.bin" -> "tigon/*", "iwlwifi-7265-17.ucode" -> "iwlwifi-*"
std::string pattern_for(const std::string& name) {
  const size_t end = name.contains('/') ? name.rfind('/') : name.find('-');
  return end == std::string::npos ? name : name.substr(0, end + 1) + "*";
}

Error missing_firmware(const NamesByModule& missing) {
  std::string list;
  Names patterns;
  for (const auto& [module, names] : missing) {
    list += std::format("\n  {}: {}", module, *names.begin());
    if (names.size() > 1) list += std::format(" and {} more", names.size() - 1);
    for (const std::string& name : names) patterns.insert(std::format("\"{}\"", pattern_for(name)));
  }

  return {
      Code::kNotFound,
      std::format("modules need firmware that is not in /usr/lib/firmware:{}\n"
                  "Add those files with a package block beside the modules. To build without them, add this line to "
                  "the spec's kernel block, with your reason:\n"
                  "  without_firmware \"no machine has this hardware\" {{ files = [{}] }}",
                  list, join(std::vector(patterns.begin(), patterns.end()), ", "))};
}

}  // namespace

Result<> check_firmware(const fs::Tree& root, const std::vector<const fs::Tree*>& extensions,
                        const spec::TextList& waived) {
  Names shared = firmware_in(root);
  std::vector<const fs::Tree*> with_modules = {&root};
  for (const fs::Tree* tree : extensions) {
    if (tree->find("usr/lib/modules") != nullptr) {
      with_modules.push_back(tree);
    } else {
      shared.merge(firmware_in(*tree));
    }
  }

  NamesByModule missing;
  for (const fs::Tree* tree : with_modules) {
    Names present = firmware_in(*tree);
    present.insert(shared.begin(), shared.end());

    STEPPE_TRY(const NamesByModule named, firmware_named_in(*tree));
    for (const auto& [module, names] : named) {
      for (const std::string& name : names) {
        if (!has_like(present, name) && !is_excused(name, present, waived)) missing[module].insert(name);
      }
    }
  }

  if (missing.empty()) return {};
  return missing_firmware(missing);
}

}  // namespace steppe::rootfs
