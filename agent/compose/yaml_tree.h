#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "agent/compose/interpolation.h"
#include "init/base/result.h"

namespace steppe::compose {

// A value of a Compose file, which knows where it was written. Scalars are texts: "22:22" and `no` stay as they are.
struct Node {
  enum class Kind : uint8_t { kNull, kScalar, kList, kMap };
  enum class Merging : uint8_t { kMerge, kOverride, kReset };  // the tags !override and !reset

  Kind kind = Kind::kNull;
  Merging merging = Merging::kMerge;
  bool is_number = false;  // `text` is then in decimal
  bool is_private = false;  // it has the value of a variable, or comes from an env_file
  uint32_t line = 0;
  std::shared_ptr<const std::string> file;
  std::string path;  // "services.web.ports"
  std::string key;  // in a map
  std::string text;
  std::string written;  // of a private scalar: its text before interpolation
  std::vector<VariableUse> uses;  // in `text`
  std::vector<Node> items;  // in the file's order

  bool is_null() const { return kind == Kind::kNull; }
  bool is_scalar() const { return kind == Kind::kScalar; }
  bool is_list() const { return kind == Kind::kList; }
  bool is_map() const { return kind == Kind::kMap; }

  const Node* find(std::string_view name) const;
  Node* find(std::string_view name);
  std::string text_at(std::string_view name) const;  // empty if there is none
  // Adds or replaces an entry of a map.
  Node& set(std::string name, Node value);
  void erase(std::string_view name);

  // Each returns a new value that has the place of this one.
  Node derive(Kind other) const;
  Node scalar(std::string value) const;

  // "compose.yaml:12: services.web.ports: WHAT"
  std::string say(std::string_view what) const;
  Error error(std::string_view what) const { return {Code::kInvalid, say(what)}; }
};

// Counts the memory of what is copied, since a small file can name one large value many times.
class CopyBudget {
 public:
  // kInvalid, with the place of `at`, once the sum is too large.
  Result<> spend(const Node& at, const Node& copied);
  Result<> spend(const Node& at, size_t bytes);

 private:
  size_t bytes_ = 0;
};

// Returns the documents of a file, with aliases and merge keys resolved. Their size is bounded.
Result<std::vector<Node>> parse_yaml(const std::string& file_name, std::string_view text);

}  // namespace steppe::compose
