#pragma once

#include <optional>
#include <string>

#include "agent/services/catalog/catalog.h"
#include "init/base/log.h"
#include "init/io/wait.h"

namespace steppe::catalog {

// "steppe-catalog 1 CRC32C\n", the checksum in decimal, then a CatalogWatchReply that is whole. It holds no key.
std::string encode_copy(const Catalog& catalog);
Result<Catalog> decode_copy(std::string_view bytes);

// Spares an SD card: after a first burst, writes are spaced so that they stay below 1 MiB in ten minutes. Pure.
class WriteBudget {
 public:
  // Counts a write, and returns the pause before the next.
  Duration spend(size_t bytes, MonoTime now);

 private:
  MonoTime repaid_at_;
};

// Keeps a node's copy of the catalogue on disk, for the next agent. It is written after a change only, within a
// WriteBudget. Loop thread only.
class CopyFile {
 public:
  CopyFile(io::Loop& loop, log::Logger logger, std::string directory)
      : loop_(loop), logger_(std::move(logger)), directory_(std::move(directory)) {}

  io::Task<std::optional<Catalog>> load();

  // `catalog` lives until run() has returned.
  void changed(const Catalog& catalog);
  // Writes a last change when it is stopped.
  io::Task<void> run(std::stop_token stop);

 private:
  io::Task<size_t> write();

  io::Loop& loop_;
  log::Logger logger_;
  const std::string directory_;
  const Catalog* current_ = nullptr;
  io::Event unwritten_{loop_};
};

}  // namespace steppe::catalog
