#include "agent/client/context/declared_volumes.h"

#include <format>

#include "agent/client/context/task_group.h"
#include "agent/model/alloc_status.h"
#include "agent/schema/alloc.pb.h"
#include "agent/schema/job.pb.h"
#include "agent/schema/node.pb.h"

namespace steppe::client {
namespace {

constexpr Duration kSilentVolumePeriod = std::chrono::seconds(1);

std::string source_of_volume(const schema::VolumeRequest& volume, std::string_view alloc_name) {
  const auto index = model::alloc_index(alloc_name);
  return volume.per_alloc() && index ? std::format("{}[{}]", volume.source(), *index) : volume.source();
}

}  // namespace

DeclaredVolumes::DeclaredVolumes(io::Loop& loop, Rng& rng, log::Logger logger,
                                 std::map<std::string, HostVolume> volumes)
    : loop_(loop), rng_(rng), logger_(std::move(logger)), volumes_(std::move(volumes)) {}

io::Task<VolumeWait::Acquired> DeclaredVolumes::acquire(std::string name, std::stop_token stop) {
  const HostVolume& volume = volumes_.at(name);
  STEPPE_CO_TRY(kernel::Fd directory, co_await probes_.open_directory(volume.path, std::move(stop)));
  co_return std::optional(drivers::Mount{.source = std::move(directory), .read_only = volume.read_only});
}

io::Task<void> DeclaredVolumes::ask_first(std::string name, std::stop_token stop) {
  const VolumeWait::Acquired answer = co_await acquire(name, std::move(stop));
  if (answer.ok() || answer.error().code() != Code::kUnavailable) co_return;

  silent_.insert(name);
  logger_.error("a host volume is not offered until it answers", {{"volume", name}, {"why", answer.error()}});
}

io::Task<void> DeclaredVolumes::ask_until_answered(std::string name, std::function<void()> offered,
                                                   std::stop_token stop) {
  while ((co_await io::sleep_for(loop_, kSilentVolumePeriod, stop)).ok()) {
    const VolumeWait::Acquired answer = co_await acquire(name, stop);
    if (!answer.ok()) continue;

    logger_.info("a host volume answers, and is offered", {{"volume", name}});
    silent_.erase(name);
    co_return offered();
  }
}

io::Task<void> DeclaredVolumes::start(io::Scope& scope, std::function<void()> offered) {
  io::Scope first_round(loop_);
  for (const auto& [name, volume] : volumes_) first_round.spawn(ask_first(name, scope.token()));
  co_await first_round.join();

  for (const std::string& name : silent_) scope.spawn(ask_until_answered(name, offered, scope.token()));
}

void DeclaredVolumes::describe(schema::Node& node) const {
  // Part of the node's class: a job that waits for the volume is tried again when it answers.
  for (const auto& [name, volume] : volumes_) {
    const std::string attribute = "storage.unresponsive." + name;
    if (silent_.contains(name)) {
      node.mutable_host_volumes()->erase(name);
      (*node.mutable_attributes())[attribute] = volume.path;
      continue;
    }

    node.mutable_attributes()->erase(attribute);
    schema::ClientHostVolumeConfig& offered = (*node.mutable_host_volumes())[name];
    offered.set_name(name);
    offered.set_path(volume.path);
    offered.set_read_only(volume.read_only);
  }
}

io::Task<Result<>> DeclaredVolumes::open_rest(const Request& request, Opened& opened, std::stop_token stop) {
  for (const schema::VolumeMount& wanted : request.task->volume_mounts()) {
    if (opened.contains(wanted.volume())) continue;

    const schema::VolumeRequest& block = group_of(*request.alloc)->volumes().at(wanted.volume());
    if (block.type() != "host") co_return Error(Code::kUnsupported, "this node mounts no CSI volumes");
    const VolumeWait wait{loop_, rng_, request, source_of_volume(block, request.alloc->name())};
    if (!contains(wait.source))
      co_return Error(Code::kUnsupported, std::format("host volume \"{}\" is not on this node", wait.source));

    const auto once = [&] { return acquire(wait.source, stop); };
    STEPPE_CO_TRY(std::optional<drivers::Mount> mount, co_await wait.until_acquired(once, stop));
    opened.emplace(wanted.volume(), *std::move(mount));
  }
  co_return Result<>();
}

io::Task<Result<TaskVolumes::Opened>> DeclaredVolumes::open(Request request, std::stop_token stop) {
  Opened opened;
  STEPPE_CO_TRY_VOID(co_await open_rest(request, opened, std::move(stop)));
  co_return opened;
}

}  // namespace steppe::client
