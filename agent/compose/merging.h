#pragma once

#include <memory>

#include "agent/compose/yaml_tree.h"

// Docker's rules for applying a later file to an earlier one, or a service to the one that it extends. Pure.
namespace steppe::compose {

// Merges values in their long forms. It keeps an index of the result, so a step costs only what it adds.
class Merger {
 public:
  enum class Level : int8_t { kProject = -2, kService = 0 };

  explicit Merger(Node base, Level level = Level::kProject);
  Merger(const Merger&) = delete;
  ~Merger();

  void add(Node later);
  Node finish() &&;

 private:
  class Index;

  Node result_;
  Level level_;
  std::unique_ptr<Index> index_;
};

// A later item of the list takes the place of an earlier one that is about the same thing.
void keep_each_once(Node& list);
// Removes what has the tag !reset and had nothing to reset.
void drop_resets(Node& node);

}  // namespace steppe::compose
