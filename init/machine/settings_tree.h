#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "init/base/result.h"
#include "init/hcl/source.h"

// Holds a machine's document key by key, so that documents can be merged and compared. Pure.
namespace steppe::machine {

struct SettingsTree {
  enum class Kind : uint8_t { kBlock, kObject, kList, kValue };

  Kind kind = Kind::kBlock;
  std::string name = {};
  std::vector<std::string> labels = {};
  std::vector<std::string> values = {};  // as HCL on one line; a kValue has one
  std::string origin = {};
  uint32_t line = 0;
  std::vector<SettingsTree> children = {};

  bool is_leaf() const { return kind == Kind::kList || kind == Kind::kValue; }
  const SettingsTree* find(std::string_view child) const;
  std::string value() const;  // "{}" for an empty block
};

// Reads the blocks of a document. With an empty `origin`, each value has the one that write_settings() put behind it.
Result<SettingsTree> read_settings(const hcl::Source& source, std::string_view origin);

// Adds what `weaker` sets and `stronger` does not. A list or a `file` block is one value, except where adds_up() holds.
void merge_settings(SettingsTree& stronger, const SettingsTree& weaker);
// Returns whether the list with this key gets the items of all documents.
bool adds_up(std::string_view key);

enum class Origins : uint8_t { kOmit, kAsComments };
// Returns a whole document. Its layout does not depend on that of the texts that were read.
std::string write_settings(const SettingsTree& tree, Origins origins = Origins::kOmit);

// Returns the values by keys such as `kernel.sysctl."vm.swappiness"`. They point into `tree`.
std::map<std::string, const SettingsTree*> settings_by_key(const SettingsTree& tree);

}  // namespace steppe::machine
