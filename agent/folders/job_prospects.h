#pragma once

#include "agent/endpoint/identity.h"
#include "agent/folders/job_judgement.h"

// Finds out whether a folder's job could start.
namespace steppe::folders {

// Adds the harms, the effects on other jobs, and the groups that find no node. Fails for an image or an upload that the
// cluster lacks. `job` is admitted. Any thread.
endpoint::Outcome<> add_prospects(const Trial& trial, const schema::FolderObject& object, schema::Job job,
                                  schema::FolderVerdict& verdict);

// The variables and items that the job's tasks would wait for. Pure.
std::vector<schema::FolderSecret> secrets_awaited_by(const schema::Job& job);

// Keeps those of `verdict.missing` that are missing, as far as `who` may know. On the loop thread.
endpoint::Outcome<> keep_missing_secrets(server::Core& core, const endpoint::Identity& who,
                                         schema::FolderVerdict& verdict);

}  // namespace steppe::folders
