#pragma once

#include <functional>
#include <set>
#include <string>

#include "agent/cli/content/upload.h"
#include "agent/volumes/seeds/local_seed.h"

namespace steppe::cli {

// A seed (agent/volumes/seeds/seed.h) on its way into the cluster's content.
struct SeedUpload {
  // Blocks.
  static Result<SeedUpload> of(seeds::LocalSeed local, const Environment& environment);
  std::string source() const;

  // Sends the new packs that the namespace lacks, and then the list. Returns how many bytes were there already.
  io::Task<Result<uint64_t>> send(Context& context, http::Query place,
                                  std::function<void(uint64_t done)> progress) const;

  seeds::LocalSeed local;
  LocalBlob list;
  std::set<std::string> stored_packs = {};  // of earlier seeds, which the cluster still has
};

inline constexpr const char* kSeedFileName = "files.seed";

}  // namespace steppe::cli
