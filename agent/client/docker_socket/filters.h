#pragma once

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "agent/client/docker_socket/container_list.h"

namespace re2 {
class RE2;
}

namespace steppe::client::docker {

// The `filters` parameter. Every key must match, by one of its values; of `label` every value must. Pure.
class Filters {
 public:
  static constexpr size_t kMaxValues = 64;

  // Takes {"key":["value"]} and {"key":{"value":true}}. `known` lists the route's keys, separated by spaces.
  static Result<Filters> parse(std::string_view text, std::string_view known);

  bool has(const std::string& key) const { return values_.contains(key); }
  bool matches(const Container& container) const;
  bool matches(const Event& event) const;
  bool matches_network(const std::string& name) const;

 private:
  Result<> compile_names();
  const std::vector<std::string>& values(const std::string& key) const;
  bool allows(const std::string& key, std::string_view value) const;
  bool allows_start_of(const std::string& key, std::string_view value) const;
  bool allows_name(const std::string& name) const;
  bool allows_image(const std::string& key, const Container& container) const;

  std::map<std::string, std::vector<std::string>> values_;
  std::shared_ptr<const re2::RE2> names_;  // the values of `name`, which are regular expressions
};

}  // namespace steppe::client::docker
