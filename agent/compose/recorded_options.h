#pragma once

#include <string>

#include "agent/compose/translate.h"

namespace steppe::schema {
class HomeListReply;
class Job;
}  // namespace steppe::schema

namespace steppe::compose {

// Sets `storage` and `deployed_labels`, so that the project finds its data again, keeps the files that it was sent, and
// publishes no new name. `job` is null if the cluster has none, and the names in its homes then decide. Pure.
void take_recorded_options(const std::string& project, const schema::Job* job, const schema::HomeListReply& homes,
                           TranslateOptions& options);

std::map<UploadPlace, StorageOptions::Upload> uploads_of(const schema::Job& job);

}  // namespace steppe::compose
