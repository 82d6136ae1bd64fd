#pragma once

#include <map>
#include <string>

#include "agent/cli/core/command.h"
#include "agent/compose/changes/services.h"
#include "agent/schema/rpc.pb.h"

namespace steppe::cli {

std::string pulled_route(const std::string& project);

// The digests that `compose pull` has found, until `compose up` deploys them. They are the items of the variable
// nomad/jobs/PROJECT/~pulled. Each is named IMAGE@DIGEST after what it is to replace, and lapses when the job drops that.
class PulledImages {
 public:
  // `deployed` is empty for a new project.
  static io::Task<Result<PulledImages>> read(Context& context, const schema::Job& deployed);
  // Writes the variable if it has changed.
  io::Task<Result<>> store(Context& context) const;

  // Takes what the tag of a deployed task stands for now. Returns whether that is not what the task has.
  bool add(const schema::Task& task, const std::string& digest);
  // Returns the digest that waits for the task's image, or "".
  std::string digest_for(const schema::Task& task) const;
  // Has the request deploy those of these groups, and forgets them.
  void deploy(const compose::Names& groups, schema::JobRegisterRequest& request);

 private:
  std::string project_;
  std::map<std::string, std::string> running_, pulled_;  // digests by image
  std::map<std::string, std::string> stored_;  // the variable's items
};

}  // namespace steppe::cli
