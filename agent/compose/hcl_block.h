#pragma once

#include <list>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

// Writes a job file as `steppe fmt` lays it out. Pure.
namespace steppe::compose {

// Each returns an expression whose value is the text.
std::string hcl_text(std::string_view text);
// For a driver's `config`, which the node evaluates once more.
std::string hcl_config_text(std::string_view text);
std::string hcl_list(const std::vector<std::string>& expressions);
// Keys are texts, and values expressions.
std::string hcl_map(const std::vector<std::pair<std::string, std::string>>& entries);

class HclBlock {
 public:
  explicit HclBlock(std::string head) : head_(std::move(head)) {}

  HclBlock& set(std::string key, std::string expression);
  HclBlock& set_text(std::string key, std::string_view text) { return set(std::move(key), hcl_text(text)); }
  // References stay valid.
  HclBlock& add(std::string head) { return blocks_.emplace_back(std::move(head)); }
  void add(HclBlock block) { blocks_.push_back(std::move(block)); }

  // Leaves out the blocks below it that have nothing in them and no label.
  std::string text() const;

 private:
  bool is_empty() const;
  void write(std::string& out, const std::string& indent) const;

  std::string head_;
  std::vector<std::pair<std::string, std::string>> attributes_;
  std::list<HclBlock> blocks_;
};

}  // namespace steppe::compose
