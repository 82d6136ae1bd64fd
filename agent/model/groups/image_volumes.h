#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace steppe::schema {
class Job;
}  // namespace steppe::schema

// In a Compose project, each VOLUME of an image at which the job mounts nothing is a named volume (decision 0415). Only
// the node knows the image, so the job does not list these volumes, and the servers know them by their names. Pure.
namespace steppe::model {

bool keeps_image_volumes(const schema::Job& job);

// Returns a path as a part of a volume's name: "var.lib.db".
std::string name_for_path(std::string_view path);

struct ServiceOfProject {
  std::string_view project, service;  // the job's id and the task's name
};

// Returns "PROJECT_SERVICE_at_PATH" for the allocation with index 0, and "PROJECT_SERVICE.INDEX_at_PATH" for the others.
// The names are on nodes' disks, so this rule must never change.
std::string image_volume_name(ServiceOfProject owner, uint64_t index, std::string_view path);

// Returns the path that such a name stands for, or nothing if it is no such name. A very long path lacks its end.
std::optional<std::string> image_volume_path(ServiceOfProject owner, std::string_view name);

}  // namespace steppe::model
