#pragma once

#include <map>
#include <set>
#include <string>
#include <string_view>

namespace steppe::cli {

// Removes secrets from the answers of the API, by the names of their fields and by their forms. A value that is secret
// in one answer is removed from all, so learn() has to see each answer first. Pure.
class Redaction {
 public:
  // A value of under 8 bytes is removed only from its own field.
  void learn(std::string_view answer);

  // Returns indented JSON. It ends where `answer` stops being JSON.
  std::string of_json(std::string_view answer) const;
  std::string of_text(std::string_view text) const;

 private:
  void add_secret(std::string_view value);
  std::string without_known(std::string_view text) const;

  // The key is the first 8 bytes. A secret comes before those that it begins with.
  std::map<std::string, std::set<std::string, std::greater<>>, std::less<>> secrets_;
};

}  // namespace steppe::cli
