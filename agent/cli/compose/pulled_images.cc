#include "agent/cli/compose/pulled_images.h"

#include <algorithm>
#include <format>
#include <set>

#include "agent/cli/compose/deployed_project.h"
#include "agent/model/pinned_image.h"
#include "agent/model/settings/job_settings.h"
#include "agent/schema/tenancy.pb.h"

namespace steppe::cli {

std::string pulled_route(const std::string& project) { return std::format("/v1/var/nomad/jobs/{}/~pulled", project); }

io::Task<Result<PulledImages>> PulledImages::read(Context& context, const schema::Job& deployed) {
  PulledImages out;
  out.project_ = deployed.id();
  if (out.project_.empty()) co_return out;

  // A project without secrets can be deployed with no right to its variables.
  STEPPE_CO_TRY(const http::Response answer, co_await context.exchange("GET", pulled_route(out.project_), {}));
  if (answer.status != 200 && answer.status != 403 && answer.status != 404) co_return refusal(answer);
  schema::Variable variable;
  if (answer.status == 200) STEPPE_CO_TRY_VOID(read_answer(answer.body, &variable));
  out.stored_.insert(variable.items().begin(), variable.items().end());

  for (const schema::TaskGroup& group : deployed.task_groups()) {
    for (const schema::Task& task : group.tasks()) out.running_[model::image_of(task)] = task.image_pin().digest();
  }
  for (const auto& [image, digest] : out.running_) {
    const auto item = out.stored_.find(std::format("{}@{}", image, digest));
    if (item != out.stored_.end()) out.pulled_[image] = item->second;
  }
  co_return out;
}

io::Task<Result<>> PulledImages::store(Context& context) const {
  std::map<std::string, std::string> items;
  for (const auto& [image, digest] : pulled_) items[std::format("{}@{}", image, running_.at(image))] = digest;
  if (items == stored_) co_return Result<>();

  if (items.empty()) {
    STEPPE_CO_TRY_VOID(co_await context.request("DELETE", pulled_route(project_), {}));
    co_return Result<>();
  }
  schema::Variable variable;
  variable.mutable_items()->insert(items.begin(), items.end());
  co_return co_await context.put_into(pulled_route(project_), {}, variable, nullptr);
}

bool PulledImages::add(const schema::Task& task, const std::string& digest) {
  const std::string image = model::image_of(task);
  const bool has_moved = running_.at(image) != digest;
  if (has_moved) pulled_[image] = digest;
  else pulled_.erase(image);
  return has_moved;
}

std::string PulledImages::digest_for(const schema::Task& task) const {
  const auto found = pulled_.find(model::image_of(task));
  return found == pulled_.end() ? "" : found->second;
}

void PulledImages::deploy(const compose::Names& groups, schema::JobRegisterRequest& request) {
  std::set<std::string> deployed;
  for (schema::TaskGroup& group : *request.mutable_job()->mutable_task_groups()) {
    for (schema::Task& task : *group.mutable_tasks()) {
      const std::string digest = digest_for(task);
      if (digest.empty() || !groups.contains(group.name())) continue;

      // Such a service looks its tag up again, unless this `up` follows none.
      deployed.insert(model::image_of(task));
      const bool is_named = std::ranges::contains(request.redeploy(), task.name(), &schema::TaskOfGroup::task);
      if (is_named || (job_settings::kPull.of(task).word == "always" && !request.keep_images())) continue;

      task.mutable_image_pin()->set_image(model::image_of(task));
      task.mutable_image_pin()->set_digest(digest);
      follow_tag(group, task, request);
    }
  }
  for (const std::string& image : deployed) pulled_.erase(image);
}

}  // namespace steppe::cli
