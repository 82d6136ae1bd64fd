#pragma once

#include <string>
#include <string_view>

namespace steppe::schema {
class Job;
class Task;
}  // namespace steppe::schema

// For a task without an ImagePin (image_pins.h), `job redeploy` pins the image in its name, as NAME:TAG@DIGEST.
// The version before its first use names only the tag, which has moved.
// So the pinned task's meta records the digest that the tag stood for, and a revert pins that one.
namespace steppe::model {

// As the job has it; empty for a task that runs no image from a registry.
std::string image_of(const schema::Task& task);
std::string without_digest(std::string_view image);
// Whether a tag can be looked up: false for NAME@DIGEST.
bool has_tag(std::string_view image);

// `running` is the digest that the task runs now; empty when that is not known.
void pin_image(schema::Task& task, const std::string& digest, const std::string& running);
// Makes `earlier`, which is about to replace `current`, run the images that it ran. That also overrides force_pull.
void pin_former_images(const schema::Job& current, schema::Job& earlier);

}  // namespace steppe::model
