#pragma once

#include <cstdint>

namespace steppe::schema {
class Job;
class TaskGroup;
}  // namespace steppe::schema

// `compose stop` sets a group's count to 0 (decision 0465), and `compose run` marks its groups (decision 0592). Pure.
namespace steppe::model {

bool is_stopped(const schema::TaskGroup& group);
int64_t count_when_started(const schema::TaskGroup& group);
// Both may be repeated.
void stop_group(schema::TaskGroup& group);
void start_group(schema::TaskGroup& group);

bool is_one_off(const schema::TaskGroup& group);
// Whether it runs beside its service's own group, which then has the homes and the image's volumes.
bool is_beside_its_service(const schema::TaskGroup& group);

// Returns the job without what those two commands have changed.
schema::Job as_deployed(schema::Job job);

}  // namespace steppe::model
