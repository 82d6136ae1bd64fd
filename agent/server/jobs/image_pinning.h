#pragma once

#include <optional>
#include <string>
#include <vector>

#include "agent/endpoint/caller.h"
#include "agent/schema/containers.pb.h"
#include "agent/state/snapshot.h"

// Decides which digest each container task of a job's new version gets (decision 0206). Pure, and for any thread.
//
//   the task                                            its digest
//   names a digest, or its name depends on the node     none
//   the request keeps images, and has had this one      the last one
//   a pushed image                                      the tag's, from the state
//   is redeployed, and comes with a new pin             that pin's, which `compose pull` has found
//   any other, if the cluster pins or it is redeployed  the tag's, from a node
//   has a home, and is not redeployed                   the last one, or what it runs
namespace steppe::server {

// What the leader asks a node. Tasks that need the same answer share one.
struct TagQuestion {
  schema::TagLookupRequest request;
  std::vector<std::pair<std::string, std::string>> nodes = {};  // to ask in turn, each with its allocation or ""
  schema::TagLookupReply answer = {};
  bool is_answered = false;  // by a node, also with a failure
};

class ImagePinning {
 public:
  // Takes the job as it was admitted, and drops the pins that came with it. Reads `keep_images` and `redeploy` of the
  // request, which has no job for a plan. 400: a pushed image does not exist, or a task cannot be redeployed.
  static endpoint::Outcome<ImagePinning> begin(const state::Snapshot& snapshot,
                                               const schema::JobRegisterRequest& request, schema::Job& job);

  // Each needs its `answer` before finish().
  std::vector<TagQuestion>& questions() { return questions_; }

  struct Report {
    std::vector<std::string> warnings = {};
    std::vector<schema::MovedImage> moved = {};
  };
  // Sets the pins in the same job. Fails if a tag that must be followed was not found. A plan gets that as a warning.
  endpoint::Outcome<Report> finish(schema::Job& job) const;

 private:
  struct Subject {
    int group = 0, task = 0;
    std::string image = {};
    std::optional<schema::ImagePin> last = {};
    bool ran_unpinned = false;  // the version before has this name and no digest
    bool is_redeployed = false, is_held = false, follows_tag = false;
    bool needs_lookup = false;  // without it, the new version might run the image of an old one
    bool may_find_no_node = false;  // It has only devices, which may be away for days, and does not ask to pull.
    bool lacks_credentials = false;  // they come from a template or secret, which only an allocation can read
    std::optional<size_t> question = {};
    schema::TagLookupReply answer = {};  // without a question
  };
  struct Context;

  endpoint::Outcome<> add(Context& context, schema::Job& job, int group, int task);
  void ask_node(Context& context, const schema::Job& job, Subject& subject);
  endpoint::Outcome<> settle(const Subject& subject, schema::Job& job, Report& report) const;

  std::vector<Subject> subjects_;
  std::vector<TagQuestion> questions_;
  std::vector<std::string> warnings_;
  bool is_plan_ = false;
};

}  // namespace steppe::server
