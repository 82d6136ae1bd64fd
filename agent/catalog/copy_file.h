#pragma once

#include <optional>
#include <string>

#include "agent/catalog/catalog.h"
#include "init/base/log.h"
#include "init/io/wait.h"

namespace steppe::catalog {

// "steppe-catalog 1 CRC32C\n", the checksum in decimal, then a CatalogWatchReply that is whole. It holds no key.
std::string encode_copy(const Catalog& catalog);
Result<Catalog> decode_copy(std::string_view bytes);

// Keeps a node's copy of the catalogue on disk, for the next agent. It is written after a change only, and less often
// the larger it is. Loop thread only.
class CopyFile {
 public:
  CopyFile(io::Loop& loop, log::Logger logger, std::string directory)
      : loop_(loop), logger_(std::move(logger)), directory_(std::move(directory)) {}

  io::Task<void> load();
  // What the agent before this one knew; null once the servers have answered. It may be out of date.
  const Catalog* recalled() const { return recalled_ ? &*recalled_ : nullptr; }

  // `catalog` lives until run() has returned.
  void changed(const Catalog& catalog);
  // Writes a last change when it is stopped.
  io::Task<void> run(std::stop_token stop);

 private:
  io::Task<size_t> write();

  io::Loop& loop_;
  log::Logger logger_;
  const std::string directory_;
  std::optional<Catalog> recalled_;
  const Catalog* current_ = nullptr;
  io::Event unwritten_{loop_};
};

}  // namespace steppe::catalog
