#pragma once

#include <string>

#include "agent/fetch/http_get.h"
#include "agent/model/hub/model_source.h"
#include "agent/schema/job.pb.h"
#include "init/base/secret.h"
#include "init/io/loop.h"

namespace steppe::hub {

struct Question {
  std::string endpoint;
  ModelSource source;
  Secret token = {};  // goes only to the endpoint's origin
  std::string known_commit = {};  // The asker has the digests of the same selection at this commit.
};

// Finds the revision's commit and the digests of the selected files, and checks that they may be downloaded. For the
// known commit the pin has no files. The error is for the job's author, and never has the token.
io::Task<Result<schema::ModelPin>> find_pin(io::Loop& loop, client::Connector& connector, Question question,
                                            io::Deadline deadline);

}  // namespace steppe::hub
