#pragma once

#include <optional>
#include <string>
#include <vector>

#include "init/base/clock.h"
#include "init/base/secret.h"
#include "init/sys/kernel/fd.h"

namespace steppe::node {

// Reads lines from terminals, which echo nothing while it lives: serial consoles are often recorded. Blocking.
class SecretPrompt {
 public:
  // Terminals that cannot be opened are left out.
  explicit SecretPrompt(const std::vector<std::string>& paths);
  SecretPrompt(const SecretPrompt&) = delete;
  SecretPrompt& operator=(const SecretPrompt&) = delete;
  ~SecretPrompt();

  // The next line of any of them. Nothing if `limit` passes first.
  std::optional<Secret> read_line(const Clock& clock, Duration limit);

 private:
  std::vector<kernel::Fd> terminals_;
};

}  // namespace steppe::node
