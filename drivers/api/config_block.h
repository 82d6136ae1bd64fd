#pragma once

#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "drivers/api/config_value.h"

namespace steppe::drivers {

// A ConfigReader for configurations with nested blocks. HCL gives a block as a map or as a list of maps; both are taken.
class BlockReader : public ConfigReader {
 public:
  // The map outlives the reader.
  BlockReader(const ConfigMap& config, std::string_view name)
      : ConfigReader(config, name), config_(config), name_(name) {}

  // Calls `read(BlockReader&)` for each block under `key`. Its first error becomes this reader's.
  template <class Read>
  void each(std::string_view key, Read read) {
    for (const ConfigMap* block : blocks(key)) {
      BlockReader inner(*block, name_ + " > " + std::string(key));
      read(inner);
      if (Result<> done = inner.finish(); !done.ok() && inner_.ok()) inner_ = std::move(done);
    }
  }
  // Names and values of all blocks under `key`, with numbers and bools as text.
  std::map<std::string, std::string> pairs(std::string_view key);
  // A list of strings, or one string.
  std::vector<std::string> words(std::string_view key);
  // A string, or a number as text.
  std::string scalar(std::string_view key);
  // Whether the key has a value other than "", 0, false and an empty list.
  bool given(std::string_view key) const;
  // Refuses the key, with the reason, if it is given.
  void refuse(std::string_view key, std::string_view why);
  bool holds_text_list(std::string_view key) const;

  Result<> finish() { return inner_.ok() ? ConfigReader::finish() : inner_; }

 private:
  std::vector<const ConfigMap*> blocks(std::string_view key);
  const ConfigValue* value(std::string_view key) const;

  const ConfigMap& config_;
  std::string name_;
  Result<> inner_;
};

}  // namespace steppe::drivers
