#pragma once

#include <string>

#include "agent/compose/translate.h"

namespace steppe::schema {
class HomeListReply;
class Job;
}  // namespace steppe::schema

namespace steppe::compose {

// Sets `storage` and the `deployed_` members, so that the project finds its data again, keeps its files, its place and
// its services, and publishes no new name. `job` is null if the cluster has none, and its homes then decide. Pure.
void take_recorded_options(const std::string& project, const schema::Job* job, const schema::HomeListReply& homes,
                           TranslateOptions& options);

// The tasks of the services that are not stopped, without one-off containers.
std::set<std::string> running_tasks_of(const schema::Job& job);

std::map<UploadPlace, StorageOptions::Upload> uploads_of(const schema::Job& job);

}  // namespace steppe::compose
