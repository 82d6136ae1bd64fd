#include "agent/cluster/server_files/server_files.h"

#include "init/base/saved_text.h"
#include "init/base/text.h"

namespace steppe::server_files {

Result<std::vector<Secret>> parse_recovery_keys(std::string_view text) {
  std::vector<Secret> keys;
  const std::string plain = as_plain_utf8(text);
  for (const std::string_view line : split(plain, '\n')) {
    const std::string bare = bare_token(line);
    if (bare.empty()) continue;

    Result<std::string> key = unbase64(bare);
    if (!key.ok())
      return {Code::kInvalid, "a line is not a key as `steppe operator root keyring recovery-key` prints it"};
    keys.emplace_back(*std::move(key));
  }
  return keys;
}

}  // namespace steppe::server_files
