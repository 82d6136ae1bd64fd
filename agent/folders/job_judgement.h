#pragma once

#include "agent/folders/job_standing.h"
#include "agent/schema/api.pb.h"
#include "agent/server/core/core.h"

// Judges a folder's job by the code that would submit and place it. Any thread. The first row that applies decides:
//
//   the stored job                                                          state
//   has replaced the failed or reverted version of the same inputs          failed
//   is what the file gives, or is the version of the same varying inputs    same
//   is another or none, and the version of the same inputs has failed       failed
//   is none, and the same inputs have run once                              same
//   is any other, or none                                                   changed, or new
namespace steppe::folders {

struct AdmittedJob {
  schema::Job job;  // with the counts and digests that stay
  google::protobuf::Map<std::string, int64_t> counts;  // as in the file
  std::vector<std::string> notes;  // of those counts
  std::vector<std::string> warnings;
};

// Returns the job that an apply registers.
endpoint::Outcome<AdmittedJob> admit_declared(const server::Core& core, const state::Snapshot& snapshot,
                                              const schema::FolderEntry& entry, const schema::FolderObject& object,
                                              const std::optional<schema::Job>& stored);

// Whether a group's count comes from scaling, and the file's count has not changed since. `applied` is the count that
// the file had at the last apply, if that is known.
bool keeps_scaled_count(const schema::ScalingEventList& events, int64_t present, int64_t wanted,
                        std::optional<int64_t> applied);

// What all jobs of one request are judged with.
struct Trial {
  const server::Core& core;
  const state::Snapshot& snapshot;  // as if the request's namespaces, pools and addresses were stored
  const schema::FolderRequest& request;
  schema::Evaluation eval;  // a blank one with an id
  WallTime now;
};

void judge_job(const Trial& trial, const schema::FolderEntry& entry, const schema::FolderObject& object,
               schema::FolderVerdict& verdict);

}  // namespace steppe::folders
