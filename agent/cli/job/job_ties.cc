#include "agent/cli/job/job_ties.h"

#include <algorithm>
#include <format>
#include <set>

#include "agent/cli/core/show.h"
#include "agent/model/group_data.h"
#include "agent/model/groups/image_volumes.h"
#include "agent/model/update_kind.h"
#include "agent/schema/homes.pb.h"
#include "agent/schema/job.pb.h"
#include "init/base/text.h"

namespace steppe::cli {
namespace {

constexpr size_t kMaxHomesNoted = 5;
constexpr const char* kHowToUntie =
    "If a host path is only read, mount it with \":ro\". If its files can be made again, list it in the meta key "
    "steppe_cache.";

std::vector<model::GroupData> tying_data(const schema::Job& job, const schema::TaskGroup& group) {
  std::vector<model::GroupData> all = model::group_data(group);
  std::erase_if(all, [&](const model::GroupData& data) {
    return (!data.writable && !data.sticky) || !model::is_lasting(job, group, data);
  });
  return all;
}

std::string name_data(const std::vector<model::GroupData>& all) {
  std::set<std::string> names;
  for (const model::GroupData& data : all) names.emplace(trim(data.kind + " " + data.name));
  return join({names.begin(), names.end()}, " and ");
}

bool binds_host_path(const schema::Job& job) {
  return std::ranges::any_of(job.task_groups(), [&](const schema::TaskGroup& group) {
    return std::ranges::contains(tying_data(job, group), std::string(model::kHostPath), &model::GroupData::kind);
  });
}

bool may_have_homes(const schema::Job& job) {
  const auto has_data = [&](const schema::TaskGroup& group) {
    return model::keeps_image_volumes(job) || !tying_data(job, group).empty();
  };
  return (job.type().empty() || job.type() == "service") && std::ranges::any_of(job.task_groups(), has_data);
}

std::string without_its_node(const schema::Home& home) {
  if (home.tie() == "waits") return "waits";
  return home.tie() == "same-content" ? "moves to a node with the same files" : "starts elsewhere without the data";
}

// Returns the homes that tie an instance of one of the job's groups.
io::Task<std::vector<schema::Home>> tying_homes(Context& context, const schema::Job& job) {
  schema::HomeListReply reply;
  const std::string path = std::format("/v1/job/{}/homes", http::percent_encode(job.id()));
  const Result<> got = co_await context.get_into(path, in_space(job.namespace_()), &reply);

  std::vector<schema::Home> homes;
  for (const schema::Home& home : reply.homes()) {
    const bool ties = !home.tie().empty() && !home.copies().empty();
    if (got.ok() && ties && model::find_group(job, home.task_group()) != nullptr) homes.push_back(home);
  }
  co_return homes;
}

std::string data_of_home(const schema::Job& job, const schema::Home& home) {
  const schema::TaskGroup& group = *model::find_group(job, home.task_group());
  std::vector<model::GroupData> all = tying_data(job, group);
  for (const schema::HomeData& data : home.copies(0).data()) {
    std::optional<model::GroupData> mount = model::image_volume_data(job, group, data.name());
    if (!mount || !model::is_lasting(job, group, *mount)) continue;

    mount->name += std::format(" (the image's VOLUME {})", mount->target);
    all.push_back(*std::move(mount));
  }
  return name_data(all);
}

}  // namespace

io::Task<void> show_homes(Context& context, const schema::Job& job) {
  if (!may_have_homes(job)) co_return;
  const std::vector<schema::Home> homes = co_await tying_homes(context, job);
  if (homes.empty()) co_return;

  std::vector<Row> rows{{"Instance", "Node", "Tied By", "Without That Node"}};
  for (const schema::Home& home : homes)
    rows.push_back({home.name(), home.copies(0).node_name(), data_of_home(job, home), without_its_node(home)});
  context.ui().line("\n" + context.ui().bold("Homes") + "\n" + table(rows));
}

io::Task<void> note_homes(Context& context, const schema::Job& job) {
  if (!may_have_homes(job)) co_return;
  const std::vector<schema::Home> homes = co_await tying_homes(context, job);

  for (size_t i = 0; i < std::min(homes.size(), kMaxHomesNoted); ++i) {
    context.ui().warn(printable(std::format("Note: {} is tied to node {} by its {}. Without that node it {}.",
                                            homes[i].name(), homes[i].copies(0).node_name(),
                                            data_of_home(job, homes[i]), without_its_node(homes[i]))));
  }
  if (homes.size() > kMaxHomesNoted) context.ui().warn("Note: `job status` lists the homes of the other instances.");

  for (const schema::TaskGroup& group : job.task_groups()) {
    const std::vector<model::GroupData> data = tying_data(job, group);
    if (data.empty() || std::ranges::contains(homes, group.name(), &schema::Home::task_group)) continue;
    context.ui().warn(printable(std::format("Note: group \"{}\" will be tied to the node that it starts on, by its {}.",
                                            group.name(), name_data(data))));
  }
  if (binds_host_path(job)) context.ui().warn(kHowToUntie);
}

}  // namespace steppe::cli
