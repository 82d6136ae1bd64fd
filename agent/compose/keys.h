#pragma once

#include <map>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "agent/compose/yaml_tree.h"
#include "init/base/bytes.h"
#include "init/base/clock.h"

namespace steppe::compose {

// What a translation has to say. Each text begins with its place.
struct Report {
  std::vector<std::string> notes, refusals;
  // The notes that `up` leaves out. One about a key without effect has that key.
  std::map<std::string, std::string> details;

  void note(const Node& at, std::string_view what);
  void detail(const Node& at, std::string_view what);
  void no_effect(const Node& at, std::string_view why);
  void refuse(const Node& at, std::string_view what_to_do);
};

// Whether the key is "x-steppe" or a usual slip for it. An edit distance would also match users' own, such as "x-setup".
bool resembles_own_extension(std::string_view key);

// Reads the keys of one mapping. A key that nobody has asked for is refused when this ends, so none is dropped in
// silence. A value of the wrong form is refused, and read as absent.
class Keys {
 public:
  struct Reason {
    std::string_view key, text;
  };

  // `map` may be null. Both outlive this.
  Keys(const Node* map, Report& report);
  Keys(const Keys&) = delete;
  ~Keys();

  // Null if it is absent or has no value.
  const Node* take(std::string_view key);
  const Node* scalar(std::string_view key);
  std::string text(std::string_view key);
  bool flag(std::string_view key);
  std::optional<int64_t> number(std::string_view key);
  std::optional<Duration> duration(std::string_view key);
  std::optional<Bytes> size(std::string_view key);
  std::optional<uint32_t> file_mode(std::string_view key);
  std::span<const Node> list(std::string_view key);
  std::vector<std::string> texts(std::string_view key);
  std::span<const Node> entries(std::string_view key);
  // The entries of a mapping whose values are scalars or null.
  std::span<const Node> pairs(std::string_view key);
  Keys below(std::string_view key) { return {take(key), report_}; }

  void no_effect(std::span<const Reason> reasons);
  void no_effect(std::initializer_list<Reason> reasons) { no_effect(std::span(reasons)); }
  void refuse(std::span<const Reason> reasons);
  void refuse(std::initializer_list<Reason> reasons) { refuse(std::span(reasons)); }

 private:
  // The entries that nobody has asked for so far.
  std::vector<const Node*> unasked() const;
  // Returns the key among those asked for that a mistyped one may stand for, or "".
  std::string_view nearest(std::string_view key) const;

  const Node* map_;
  Report& report_;
  std::set<std::string, std::less<>> asked_;
};

}  // namespace steppe::compose
