#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "agent/cli/content/seed_upload.h"
#include "agent/cli/core/command.h"
#include "agent/compose/translate.h"
#include "agent/schema/job.pb.h"

namespace steppe::cli {

struct StorageReport {
  std::vector<std::string> notes, losses;
};

// Compares the files of a project's binds with what the cluster was last sent, and sends the difference. The calls are
// those of ProjectStorage.
class BindSeeds {
 public:
  BindSeeds(Context& context, const Flags& flags, const compose::Project& project, StorageReport& report)
      : context_(context), flags_(flags), project_(project), report_(report) {}

  io::Task<Result<>> plan(std::vector<compose::Bind> binds, compose::StorageOptions& storage);
  io::Task<Result<>> send(const schema::Job& job);
  io::Task<bool> finish(const schema::Job& job);

  // Whether a flag such as -seed names the bind.
  bool is_named(std::string_view flag, const compose::Bind& bind) const;

 private:
  struct Planned {
    compose::Bind bind;
    std::optional<schema::ContentBlob> stored = {};  // the last seed
    std::optional<SeedUpload> next = {};
    uint64_t bytes = 0;  // of all packs
    uint64_t changed_files = 0;

    std::string source() const;
  };

  Result<> check_flags() const;
  io::Task<Result<>> find_stored();
  io::Task<Result<bool>> wants_files(const compose::Bind& bind, const seeds::Seed& previous);
  Result<seeds::LocalSeed> scan(const compose::Bind& bind, const seeds::Seed& previous) const;
  io::Task<Result<>> plan_bind(Planned& planned);
  void describe(const Planned& planned, const seeds::LocalSeed& local);
  io::Task<void> release_packs(const Planned& planned, const schema::Job& job);

  Context& context_;
  const Flags& flags_;
  const compose::Project& project_;
  StorageReport& report_;
  std::set<std::string> known_volumes_;  // that this project or another has had before
  std::map<compose::VolumePath, Planned> planned_;
};

}  // namespace steppe::cli
