#include "agent/model/pinned_image.h"

#include <algorithm>

#include "agent/model/settings/job_settings.h"
#include "agent/model/update_kind.h"
#include "agent/schema/job.pb.h"

namespace steppe::model {

std::string image_of(const schema::Task& task) {
  const bool container = task.driver() == "docker" || task.driver() == "podman";
  if (!container || !task.config().contains("image") || task.config().contains("load")) return {};

  const std::string& image = task.config().at("image").text();
  return image.starts_with("oci-archive:") || image.starts_with("docker-archive:") ? "" : image;
}

std::string without_digest(std::string_view image) { return std::string(image.substr(0, image.find('@'))); }

bool has_tag(std::string_view image) {
  const std::string name = without_digest(image);
  if (name.size() == image.size()) return !name.empty();
  return name.find_first_of(":$", name.rfind('/') + 1) != std::string::npos;
}

namespace {

// With ":latest" spelled out, which a digest would otherwise hide.
std::string tagged_name(const schema::Task& task) {
  const std::string name = without_digest(image_of(task));
  return has_tag(name + "@") ? name : name + ":latest";
}

// `task` is of a version from before the first pin of `now`.
void pin_unpinned(const schema::Task& now, schema::Task& task) {
  const std::string image = image_of(task);
  if (image.empty() || image.contains('@') || tagged_name(task) != tagged_name(now)) return;

  if (now.meta().contains(job_settings::kUnpinnedDigest.key)) {
    const std::string& former = now.meta().at(job_settings::kUnpinnedDigest.key);
    pin_image(task, former, former);
  } else if (!now.image_pin().unpinned_digest().empty()) {
    *task.mutable_image_pin() = now.image_pin();
    task.mutable_image_pin()->set_digest(now.image_pin().unpinned_digest());
    task.mutable_image_pin()->set_follows_tag(false);
    task.mutable_image_pin()->clear_gpu_requirements();
  }
}

}  // namespace

void pin_image(schema::Task& task, const std::string& digest, const std::string& running) {
  if (!image_of(task).contains('@') && !running.empty())
    (*task.mutable_meta())[job_settings::kUnpinnedDigest.key] = running;

  const std::string pinned = tagged_name(task) + "@" + digest;
  (*task.mutable_config())["image"].set_text(pinned);
}

void pin_former_images(const schema::Job& current, schema::Job& earlier) {
  for (schema::TaskGroup& group : *earlier.mutable_task_groups()) {
    const schema::TaskGroup* group_now = find_group(current, group.name());
    for (schema::Task& task : *group.mutable_tasks()) {
      if (task.has_image_pin()) task.mutable_image_pin()->set_follows_tag(false);
      if (task.has_image_pin() || group_now == nullptr) continue;

      const auto now = std::ranges::find(group_now->tasks(), task.name(), &schema::Task::name);
      if (now != group_now->tasks().end()) pin_unpinned(*now, task);
    }
  }
}

}  // namespace steppe::model
