#pragma once

#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "agent/client/lifecycle/task_event.h"

namespace steppe::client {

// Holds the secrets that a task knows at one moment, and removes them from texts that leave the node. Pure.
//
// Errors change what they quote, so a value is also found in another case, escaped for a URL or JSON, and in part. A
// value of up to 3 bytes is never removed, and one of up to 7 only where it is a word of its own.
class SecretValues {
 public:
  // Says whether the job's own text holds a value. Hiding such a word would only tell its readers that it is a secret.
  using IsPublic = std::function<bool(std::string_view value)>;

  explicit SecretValues(IsPublic is_public) : is_public_(std::move(is_public)) {}

  void add(std::string_view value);

  // Takes time linear in the text and the values together.
  std::string removed_from(std::string_view text) const;
  void remove_from(TaskEvent& event) const;

 private:
  IsPublic is_public_;
  std::vector<std::string> values_;
};

}  // namespace steppe::client
