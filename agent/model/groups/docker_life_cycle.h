#pragma once

#include <set>
#include <string>

namespace steppe::schema {
class Allocation;
class Job;
class Task;
class TaskGroup;
}  // namespace steppe::schema

// A job can start, restart and stop its groups as Docker does its containers (decision 0462). Pure.
namespace steppe::model {

// In kJobFeaturesAttribute, for the settings of this file and of docker_networks.h.
inline constexpr const char* kDockerFeature = "docker";
bool needs_docker_feature(const schema::Job& job, const schema::TaskGroup& group);

bool has_docker_life_cycle(const schema::Job& job);

// Whether a task of a service or system job is not restarted after it exits with 0.
bool may_complete(const schema::Job& job, const schema::Task& task);
bool may_complete(const schema::Job& job, const schema::TaskGroup& group);
// Whether all its tasks have exited with 0, and none was told to.
bool has_completed_unasked(const schema::Allocation& alloc);

// The groups that wait for this one, also by way of others.
std::set<std::string> dependents_of(const schema::Job& job, const std::string& group);

}  // namespace steppe::model
