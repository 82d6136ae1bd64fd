#pragma once

#include <string>

#include "agent/cli/core/command.h"
#include "agent/compose/changes/likeness.h"
#include "agent/compose/project.h"
#include "agent/schema/job.pb.h"

// The servers judge a job that is submitted. A stop sends them no file, so the command compares its files with the job.
namespace steppe::cli {

compose::Origin origin_of(const compose::Project& project);

// The harm `replace-project`. `doubt` is a clause.
schema::Harm namesake_harm(const Context& context, const std::string& project, const std::string& doubt);

// Empty unless the job may be another project's.
io::Task<Result<schema::Harms>> namesake_harms(Context& context, const compose::Project& project,
                                               const schema::Job& job, compose::ProjectChange change);

// For a command that only takes the name from the files, and reads none with -p. Fails as agree_to() does.
io::Task<Result<>> refuse_other_project(Context& context, const Flags& flags, const schema::Job& job);

}  // namespace steppe::cli
