#pragma once

#include <map>
#include <string>
#include <vector>

#include "agent/cli/core/command.h"
#include "agent/compose/translate.h"
#include "agent/schema/job.pb.h"

// Asks the scheduler about a job whose images and files are not in the cluster yet. Changes nothing.
namespace steppe::cli {

// kDenied names each need and each device that no node meets. Other reasons why the job is not placed may pass.
// Otherwise returns the harms that the servers see in the job. `origin` is the comment that its file will begin with.
io::Task<Result<schema::Harms>> check_needs(Context& context, schema::Job job, std::string origin,
                                            std::vector<compose::Need> needs);

// Whether a node that the job could get has this attribute. Unlike reading the nodes, this needs no further right.
io::Task<Result<bool>> has_node_with(Context& context, schema::Job job, std::string attribute, std::string value);

// Prints what would happen to each service.
io::Task<void> show_trial(Context& context, schema::Job job, std::vector<compose::Build> builds);

// Returns the digests that the tags of these tasks of the job stand for now, by task. Fails if one is not found.
io::Task<Result<std::map<std::string, std::string>>> look_up_tags(Context& context, const schema::Job& job,
                                                                  std::vector<const schema::Task*> tasks);

}  // namespace steppe::cli
