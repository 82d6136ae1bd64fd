#pragma once

#include <string>
#include <vector>

#include "agent/cli/compose/project_launch.h"
#include "agent/cli/declared_jobs/declared_job.h"

// A folder's Compose projects, which the code of `compose up` deploys.
namespace steppe::cli::declared {

// The flags of `compose up` that a project's block may give.
std::vector<Spec> project_options();

// Loads the project, with its secrets as .env, and translates it as for a blank cluster. Blocks.
Result<> parse_project(const Environment& environment, DeclaredJob& declared);

// `compose up` stores both if the project needs no other text.
struct ProjectSource {
  std::string text;
  Inputs env;
};
io::Task<Result<ProjectSource>> fetch_project_source(Context& context, JobName name);

enum class NodeCheck : uint8_t { kSkip, kRequire };
io::Task<Result<LaunchPreview>> preview_project(Context& context, const DeclaredJob& declared, NodeCheck check);

// Registers it with the counts and digests of `declared.job`, unless its job's index has changed.
io::Task<Result<>> deploy_project(Context& context, const DeclaredJob& declared, uint64_t index);

}  // namespace steppe::cli::declared
