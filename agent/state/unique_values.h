#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

namespace steppe::schema {
class Node;
}

namespace steppe::state {

// What 64 neighbouring nodes say of themselves alone, one column a target: "${node.unique.name}",
// "${attr.unique.hostname}", "${meta.unique.serial}". Immutable. Derived from the rows: not stored, in no digest.
class UniqueValues {
 public:
  static constexpr uint32_t kRows = 64;

  class Column {
   public:
    // nullopt: that node lacks the attribute.
    std::optional<std::string_view> at(uint32_t row) const {
      if ((present_ >> row & 1) == 0) return std::nullopt;
      return std::string_view(text_.data() + begin_[row], begin_[row + 1] - begin_[row]);
    }

   private:
    friend class UniqueValues;
    void set(uint32_t row, std::optional<std::string_view> value);

    uint64_t present_ = 0;
    std::array<uint32_t, kRows + 1> begin_{};
    std::string text_;
  };

  // `before`, which may be null, with the values of `node` in `row`; without any for a null `node`. `before` itself
  // when it has just those: what was found out about an object holds for as long as the state names it.
  static std::shared_ptr<const UniqueValues> with(std::shared_ptr<const UniqueValues> before, uint32_t row,
                                                  const schema::Node* node);

  // One without values when no node here has the target.
  const Column& column(std::string_view target) const;

 private:
  std::map<std::string, Column, std::less<>> columns_;
};

}  // namespace steppe::state
