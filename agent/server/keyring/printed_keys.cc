#include "agent/server/keyring/printed_keys.h"

#include <format>

#include "agent/lib/cipher/cipher.h"
#include "init/io/path_file.h"

namespace steppe::server {
namespace {

std::string mark_of_printed_key(const std::string& server_dir, std::string_view key_id) {
  return std::format("{}/keyring-printed-{}", server_dir, key_id);
}

}  // namespace

Result<> mark_key_as_printed(const std::string& server_dir, const Secret& key) {
  STEPPE_TRY(const std::string id, cipher::fingerprint(key));
  if (was_key_printed(server_dir, id)) return {};
  return io::create_path(mark_of_printed_key(server_dir, id), "");
}

bool was_key_printed(const std::string& server_dir, std::string_view key_id) {
  return io::kind_of_path(mark_of_printed_key(server_dir, key_id)) == io::PathKind::kFile;
}

}  // namespace steppe::server
