#pragma once

#include <string>
#include <string_view>

#include "init/base/bytes.h"
#include "init/base/secret.h"

// The set-up page leaves a snapshot and its recovery key beside the applied document. The agent's next start restores
// the cluster from them, and removes them.
namespace steppe::machine {

inline constexpr std::string_view kRestoreSnapshot = "restore.snap", kRestoreKey = "restore.key";
inline constexpr Bytes kLargestRestore = Bytes::mib(256);

// The key's file begins with this line, which ties it to the document with that `cluster.bootstrap_token`.
inline std::string restore_key_header(const Secret& first_token) {
  return "steppe-restore 1 " + first_token.reveal() + "\n";
}

}  // namespace steppe::machine
