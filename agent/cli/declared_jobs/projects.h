#pragma once

#include <string>
#include <vector>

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

io::Task<Result<LaunchPreview>> preview_project(Context& context, const DeclaredJob& declared);
// Fails if no node allows the project, or an external volume is missing.
io::Task<Result<>> check_project(Context& context, const DeclaredJob& declared);

// Previews the project, and adds its job and the digests of its inputs.
io::Task<Result<>> declare_project(Session& session, DeclaredJob& declared, schema::FolderObject& out);

// Builds what has changed, sends the files, and submits the project's object of Session::sent.
io::Task<Result<>> deploy_project(Session& session, const DeclaredJob& declared);

}  // namespace steppe::cli::declared
