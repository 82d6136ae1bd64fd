#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "agent/cli/compose/project_launch.h"
#include "agent/cli/content/local_artifacts.h"
#include "agent/cli/declared_base/kind.h"
#include "agent/schema/job.pb.h"

namespace steppe::cli::declared {

// A job or a Compose project of the folder. The plan completes it for the apply.
struct DeclaredJob {
  enum class Form : uint8_t { kHcl, kJson, kProject };

  Form form = Form::kHcl;
  JobName name;  // by its path, until it is parsed
  bool space_is_fixed = false;  // by a directory
  std::string root;  // the folder's absolute path; "" if no file may be read
  std::string path;  // in the folder
  std::string text;
  std::string variables;  // the text of NAME.vars.hcl

  // From its block in the shared file.
  bool starts = true;
  std::vector<std::string> secret_inputs;
  Flags options;

  Inputs secrets;  // the values of `secret_inputs`
  bool is_parsed = false;  // with those values
  schema::Job job;
  std::string steady_digest;  // of a job that has random values, with fixed ones in their place; else ""
  std::vector<LocalArtifact> artifacts;
  std::map<std::string, std::string> included;  // the digests of what file() has read, by absolute paths
  std::string warnings;
  compose::Project project;
  ProjectFiles project_files;
  std::vector<compose::Build> builds;
  std::optional<LaunchPreview> preview;  // none while its namespace or pool is missing
};

DeclaredJob& job_of(const Object& wanted);
std::string job_route(const std::string& id);

io::Task<Result<std::optional<schema::Job>>> fetch_job(Context& context, JobName name);
// Is empty if the servers have no text of that version.
io::Task<Result<schema::JobSubmission>> fetch_submission(Context& context, const schema::Job& job);
// Without the runs of periodic and parameterized jobs. The objects have no fields: their indexes stand for them.
io::Task<Result<Objects>> list_jobs(Session& session);

// The namespace, pool and addresses that the servers require for the job.
std::vector<Key> needs_of_job(const schema::Job& job);
// Whether this apply writes one of those first. Only /v1/folder/plan can then judge the job.
bool awaits_its_needs(const Session& session, const schema::Job& job);

// The sources of the job's uploaded files, and its pushed images.
std::vector<std::string> content_of(const schema::Job& job);

}  // namespace steppe::cli::declared
