#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace steppe::schema {
class Job;
class Task;
class TaskGroup;
}  // namespace steppe::schema

// A job's version records the digest of each image beside the task's text, in Task.image_pin. Pure.
namespace steppe::model {

// Replaces the variables that are the same in every allocation: the task's `env`, its meta and the job's names.
// Others stay as they are, and so does the meta that a dispatch may set.
std::string with_fixed_variables(const schema::Job& job, const schema::TaskGroup& group, const schema::Task& task,
                                 std::string_view text);

// Returns the digest that the task must run, or nothing if it goes by the name. `image` is that name with all its
// variables replaced. A template may have changed one of them, and then the pin is for another image.
std::string pinned_digest(const schema::Task& task, std::string_view image);

// Returns the references of the images that the job's version runs, each once. A pinned one is "NAME[:TAG]@DIGEST".
// A task that follows its tag by force_pull has both forms. A name that depends on the node still has its ${...}.
std::vector<std::string> images_of(const schema::Job& job);

}  // namespace steppe::model
