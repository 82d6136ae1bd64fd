#pragma once

#include <optional>
#include <string>
#include <vector>

#include "agent/endpoint/caller.h"
#include "agent/model/hub/model_source.h"
#include "agent/schema/containers.pb.h"
#include "agent/schema/rpc.pb.h"
#include "agent/state/snapshot.h"

// Decides which files each hf:// artifact of a job's new version gets (decision 0584). Pure, and for any thread.
//
//   the artifact                                             its pin
//   names the commit of its last pin, and the same files     the last one
//   is unchanged, and the request keeps images               the last one, unless it is redeployed
//   any other                                                the revision's, from a node
namespace steppe::server {

// Where a model's token is kept.
struct TokenPlace {
  std::string space, path, item;
  bool task_may_read = false;  // by the policies of the task's identity
};

// What the leader asks a node. Artifacts that need the same answer share one.
struct ModelQuestion {
  schema::ModelLookupRequest request;  // without the token
  std::optional<TokenPlace> token = {};
  std::vector<std::string> nodes = {};  // to ask in turn
  schema::ModelLookupReply answer = {};
};

class ModelPinning {
 public:
  // Takes the job as it was admitted, and drops the pins that came with it. Reads `keep_images` and `redeploy` of the
  // request, which has no job for a plan. 400: there are too many models, or a token's path depends on the allocation.
  static endpoint::Outcome<ModelPinning> begin(const state::Snapshot& snapshot,
                                               const schema::JobRegisterRequest& request, schema::Job& job);

  // Each needs its `answer` before finish().
  std::vector<ModelQuestion>& questions() { return questions_; }

  struct Report {
    std::vector<std::string> warnings = {};
    std::vector<schema::MovedImage> moved = {};  // with the source as the image, and the commit as the digest
  };
  // Sets the pins in the same job. Fails if a model was not found. A plan gets that as a warning.
  endpoint::Outcome<Report> finish(schema::Job& job) const;

 private:
  struct Subject {
    int group = 0, task = 0, artifact = 0;
    std::optional<schema::ModelPin> last = {};  // of the same selection, at any revision
    bool has_same_revision = false;  // as the artifact that has `last`
    size_t question = 0;
  };
  struct Context;

  endpoint::Outcome<> add(Context& context, schema::Job& job, Subject subject);
  endpoint::Outcome<> settle(const Subject& subject, schema::Job& job, Report& report) const;

  std::vector<Subject> subjects_;
  std::vector<ModelQuestion> questions_;
  bool is_plan_ = false;
};

}  // namespace steppe::server
