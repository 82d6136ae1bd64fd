#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "agent/cli/compose/built_images.h"
#include "agent/cli/compose/local_project.h"
#include "agent/cli/compose/project_storage.h"
#include "agent/cli/compose/pulled_images.h"
#include "agent/cli/content/local_artifacts.h"
#include "agent/compose/changes/services.h"
#include "agent/compose/variable_plan.h"
#include "agent/schema/rpc.pb.h"

namespace steppe::cli {

// The part of a project that is deployed. Other services go on as they run.
struct LaunchScope {
  enum class Part : uint8_t { kWithDependencies, kAlone, kOnlyDependencies };

  std::vector<std::string> services = {};  // none: the whole project, and what its files lack is removed
  Part part = Part::kWithDependencies;
  bool keeps_running = false;  // nothing that runs is replaced
  // If set, the one service is a one-off container, whose group this completes. It becomes a job of its own.
  std::function<void(schema::TaskGroup&)> finish_one_off = {};
  std::string copied_service = {};  // A one-off container gets the secrets that were set in the cluster for this one,
  compose::ItemNames own_secrets = {};  // but for these.
  bool yields = false;  // see ProjectLaunch::was_overtaken()

  bool keeps_images = false;  // as with -pull missing
  compose::Names kept_builds = {};  // by Build::name: the images that stay as they were built last
  std::function<io::Task<Result<>>(const schema::JobRegisterRequest&)> register_by = {};  // in place of /v1/jobs
  std::optional<uint64_t> expected_index = {};  // of the present job; 0 if there is none
};

struct LaunchPreview {
  schema::Job job;  // with the digests of the images that were built last
  std::vector<std::string> variables;  // the paths of all that it reads
  std::vector<std::string> changed_variables;
  std::string origin;  // the first lines of its submission
  std::vector<std::string> notes;
  std::vector<std::string> losses;
  schema::Harms harms;  // only those that the servers cannot see in the job
};

// Deploys a project's files. Nothing changes before a node is known to allow it and the user has seen the plan, and
// nothing that runs changes before the images are pushed. The context and the flags outlive it.
class ProjectLaunch {
 public:
  ProjectLaunch(Context& context, const Flags& flags, compose::Project project, LaunchScope scope,
                ProjectFiles files = {});

  // In place of submit(): says what that would register, and changes nothing.
  io::Task<Result<LaunchPreview>> preview();
  // After preview(): fails if no node allows the project, or an external volume is missing.
  io::Task<Result<>> check();

  // The first step of submit(), which changes nothing. Returns the command's exit code if it fails.
  io::Task<std::optional<int>> prepare();
  // Registers the job. Returns the command's exit code if it ends before that, and has then said why.
  io::Task<std::optional<int>> submit();
  // Follows the deployment, and returns the exit code.
  io::Task<int> await();
  // After submit(): whether the job is unchanged, and all its allocations were running and healthy.
  bool has_nothing_to_deploy() const;
  // Once the containers have started: names the conflicts in their binds, and returns false if there are any.
  io::Task<bool> confirm_files();

  // With LaunchScope::yields: submit() has failed in silence, since another command has changed the job meanwhile.
  bool was_overtaken() const { return was_overtaken_; }
  const schema::Job& job() const { return request_.job(); }
  const schema::JobRegisterReply& reply() const { return reply_; }
  // The groups that were taken from the files.
  const compose::Names& chosen() const { return chosen_; }
  // The groups that the named services wait for.
  const compose::Names& dependencies() const { return dependencies_; }
  // Whether the group was deployed and not stopped when this began.
  bool has_run(const std::string& group) const;
  // Empty for a new project.
  const schema::Job& job_before() const { return before_; }
  const schema::AllocListReply& allocations_before() const { return allocs_; }

 private:
  bool is_partial() const { return !scope_.services.empty() || scope_.keeps_running; }
  bool is_one_off() const { return scope_.finish_one_off != nullptr; }
  // Whether it deploys the first job with Docker's behaviour in place of one that runs.
  bool carries_over() const;
  bool was_running() const { return !before_.id().empty() && !before_.stop(); }

  io::Task<Result<>> read_cluster();
  Result<> keep_deployed_services();
  // Translates the project anew, with all that is known by now.
  Result<> translate();
  Result<> choose_groups(const schema::Job& whole);
  Result<schema::Job> combine(schema::Job whole) const;
  std::vector<compose::Build> due_builds() const;
  // The allocations of the one-off containers that this removes.
  schema::AllocListReply doomed_one_offs() const;

  std::vector<std::string> notes() const;
  std::vector<std::string> losses() const;
  io::Task<Result<schema::Harms>> harms_of_new_type();
  io::Task<std::optional<int>> show_plan();
  io::Task<Result<std::string>> platform_of_pool() const;
  io::Task<Result<>> send_variable(std::string path, const compose::ItemUse& use);
  io::Task<Result<>> send();
  io::Task<Result<>> keep_written_files();
  io::Task<Result<>> register_job();
  io::Task<int> report_refusal(Error error);

  Context& context_;
  const Flags& flags_;
  compose::Project project_;
  LaunchScope scope_;
  ProjectStorage storage_;
  ProjectFiles files_;

  schema::Job before_;
  schema::AllocListReply allocs_, one_offs_;
  bool is_retry_ = false, was_overtaken_ = false;

  compose::TranslateOptions options_;
  compose::Translation translation_;
  compose::Names chosen_, dependencies_;
  BuiltDigests new_digests_;  // also for the other services that run those images
  std::vector<LocalArtifact> artifacts_;
  schema::Harms harms_;  // from check()
  std::string platform_;  // likewise
  PulledImages pulled_;  // from send()
  compose::Items source_;  // likewise
  schema::JobRegisterRequest request_;
  schema::JobRegisterReply reply_;
};

}  // namespace steppe::cli
