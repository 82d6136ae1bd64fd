#pragma once

#include <set>
#include <string>
#include <string_view>

#include "image/spec/spec.h"
#include "init/upgrade/arguments/loader_files.h"

namespace steppe::build {

// Returns the files with which a new disk or card has the kernel arguments of its steppe.hcl from its first start on.
// The spec's key signs them, if it has one.
Result<arguments::LoaderFiles> first_arguments(const spec::Spec& spec, std::string_view config);
// The same for a Raspberry Pi's card, which takes overlays and no add-ons.
arguments::LoaderFiles first_card_arguments(std::string_view config);

// Returns the directories of these paths as mtools names them, each after its parent.
template <class Files>
std::set<std::string> directories_of(const Files& files) {
  std::set<std::string> directories;
  for (const auto& [path, bytes] : files) {
    for (size_t end = path.find('/'); end != std::string::npos; end = path.find('/', end + 1))
      directories.insert("::/" + path.substr(0, end));
  }
  return directories;
}

}  // namespace steppe::build
