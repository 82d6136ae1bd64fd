#pragma once

#include <string>

#include "agent/compose/translate.h"

namespace steppe::schema {
class HomeListReply;
class Job;
}  // namespace steppe::schema

namespace steppe::compose {

// Sets `edition` and `storage`, so that the project finds its data again and keeps the files that it was sent. `job` is
// null if the cluster has none, and the names in its homes then decide. Pure.
void take_recorded_options(const std::string& project, const schema::Job* job, const schema::HomeListReply& homes,
                           TranslateOptions& options);

}  // namespace steppe::compose
