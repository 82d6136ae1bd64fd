#include "agent/compose/changes/likeness.h"

#include <format>

#include "agent/model/groups/service_state.h"
#include "agent/model/pinned_image.h"
#include "agent/schema/job.pb.h"
#include "init/base/text.h"

namespace steppe::compose {
namespace {

constexpr std::string_view kFolderComment = "# Made from the Compose project in ";
constexpr std::string_view kNamedByFolderComment = "# The project has its name from that folder.\n";

std::string image_without_tag(std::string_view image) {
  const std::string name = model::without_digest(image);
  return name.substr(0, name.find(':', name.rfind('/') + 1));
}

// A colleague's checkout is another folder too, and may add or remove services.
std::string doubt_of_update(const Likeness& likeness) {
  if (likeness.folder != Likeness::Folder::kOther) return "";

  const std::string origin = "it was deployed from " + likeness.job_folder;
  if (!likeness.only_in_job.empty() && !likeness.only_in_file.empty())
    return std::format("{}, with other services ({})", origin, join(likeness.only_in_job, ", "));
  if (!likeness.with_other_image.empty())
    return std::format("{}, with another image for {}", origin, join(likeness.with_other_image, ", "));
  return likeness.has_other_addresses ? origin + ", with other names and ports" : "";
}

}  // namespace

Origin Origin::of_folder(std::string_view path, bool is_named_by_folder) {
  std::string folder = to_utf8(path);
  std::erase_if(folder, [](unsigned char c) { return c < ' '; });
  return {std::move(folder), is_named_by_folder};
}

Origin Origin::of_source(std::string_view source) {
  const size_t end = source.find('\n');
  if (!source.starts_with(kFolderComment) || end == std::string_view::npos) return {};
  return {std::string(source.substr(kFolderComment.size(), end - kFolderComment.size())),
          source.substr(end + 1).starts_with(kNamedByFolderComment)};
}

std::string Origin::comment() const {
  return std::format("{}{}\n{}", kFolderComment, folder, is_named_by_folder ? kNamedByFolderComment : "");
}

ServiceImages images_of(const schema::Job& job) {
  ServiceImages images;
  for (const schema::TaskGroup& group : job.task_groups()) {
    if (model::is_one_off(group)) continue;
    for (const schema::Task& task : group.tasks()) images[task.name()] = model::image_of(task);
  }
  return images;
}

Likeness likeness_of(const Origin& of_file, const ServiceImages& in_file, const Origin& of_job,
                     const schema::Job& job) {
  Likeness out{.job_folder = of_job.folder, .is_named_by_folder = of_file.is_named_by_folder};
  if (!of_job.folder.empty() && !of_file.folder.empty())
    out.folder = of_job.folder == of_file.folder ? Likeness::Folder::kSame : Likeness::Folder::kOther;

  ServiceImages in_job = images_of(job);
  for (const auto& [service, image] : in_file) {
    const auto running = in_job.extract(service);
    (running ? out.shared : out.only_in_file).push_back(service);
    if (!running || running.mapped().starts_with("steppe.internal/")) continue;
    if (image_without_tag(running.mapped()) != image_without_tag(image)) out.with_other_image.push_back(service);
  }
  for (const auto& [service, image] : in_job) out.only_in_job.push_back(service);
  return out;
}

std::string namesake_doubt(const Likeness& likeness, ProjectChange change) {
  const std::string missing = join(likeness.only_in_job, ", ");
  const bool is_same_folder = likeness.folder == Likeness::Folder::kSame;
  if (change == ProjectChange::kReplaceStopped && is_same_folder) return "";
  if (likeness.shared.empty() && !missing.empty())
    return std::format("this file has none of its services ({})", missing);
  if (!likeness.is_named_by_folder || is_same_folder) return "";
  if (change == ProjectChange::kReplace || change == ProjectChange::kReplaceStopped) return doubt_of_update(likeness);

  if (!missing.empty()) return std::format("this file lacks some of its services ({})", missing);
  if (!likeness.with_other_image.empty()) return "it has another image for " + join(likeness.with_other_image, ", ");
  const bool is_elsewhere = likeness.folder == Likeness::Folder::kOther;
  if (is_elsewhere && (change == ProjectChange::kDeleteVolumes || !likeness.only_in_file.empty()))
    return "it was deployed from " + likeness.job_folder;
  return "";
}

std::string namesake_harm_text(std::string_view project, std::string_view doubt) {
  return std::format(
      "The cluster's {} may be another application of that name: {}. To keep the two apart, give this one another "
      "name. For a project, -p does that.",
      project, doubt);
}

}  // namespace steppe::compose
