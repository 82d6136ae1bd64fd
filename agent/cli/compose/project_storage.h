#pragma once

#include <optional>
#include <string>
#include <vector>

#include "agent/cli/compose/bind_seeds.h"
#include "agent/cli/compose/project_volumes.h"
#include "agent/cli/core/command.h"
#include "agent/compose/translate.h"
#include "agent/schema/job.pb.h"

// The part of `compose up` and `down` that is about binds.
namespace steppe::cli {

// Those of `up` and `run`.
std::vector<Flags::Spec> storage_flags();

// Gives `options` the storage that the project has in the cluster. Returns whether it has any.
io::Task<Result<bool>> read_recorded_options(Context& context, const std::string& project,
                                             const std::optional<schema::Job>& job, compose::TranslateOptions& options);

struct BindsAtRemoval {
  std::vector<std::string> deleted, kept;
};
// As in Docker, `down -v` leaves the files of binds. With -binds, this adds their volumes to those that are deleted, except
// for a folder that another project has.
io::Task<Result<BindsAtRemoval>> choose_deleted_binds(Context& context, const Flags& flags,
                                                      const compose::TranslateOptions& options,
                                                      const compose::Translation& translation, ProjectVolumes& volumes);

// The calls come in this order. The arguments of the constructor outlive it.
class ProjectStorage {
 public:
  ProjectStorage(Context& context, const Flags& flags, const compose::Project& project)
      : context_(context), flags_(flags), project_(project), seeds_(context, flags, project, report_) {}

  // Completes `options`, and changes nothing. It may ask on a terminal. If the project cannot be translated, it succeeds
  // and leaves the refusal to the caller's translation.
  io::Task<Result<>> plan(const std::optional<schema::Job>& present, compose::TranslateOptions& options);
  const std::vector<std::string>& notes() const { return report_.notes; }
  const std::vector<std::string>& losses() const { return report_.losses; }

  // Uploads the files that `job` names, before it is registered.
  io::Task<Result<>> send(const schema::Job& job) { return seeds_.send(job); }
  // The binds that live in volumes, and of those the ones that -overwrite names.
  const std::vector<compose::Bind>& binds() const { return binds_; }
  std::vector<compose::Bind> overwritten_binds() const;
  // After the deployment: names the binds that a conflict has stopped, and returns false if there are any.
  io::Task<bool> finish(const schema::Job& job) { return seeds_.finish(job); }

 private:
  using Binds = std::vector<compose::Bind>;

  io::Task<Result<>> choose_host_paths(const schema::Job& draft, compose::StorageOptions& storage);
  io::Task<Result<>> join_shared_folders(Binds binds, compose::StorageOptions& storage);
  Result<> describe_writable_uploads(const compose::StorageOptions& storage);

  Context& context_;
  const Flags& flags_;
  const compose::Project& project_;
  StorageReport report_;
  BindSeeds seeds_;
  Binds binds_;
};

}  // namespace steppe::cli
