#include "agent/client/volumes/volume_host.h"

#include <fcntl.h>

#include <algorithm>
#include <filesystem>
#include <format>

#include "agent/client/context/task_group.h"
#include "agent/client/volumes/csi_mounts.h"
#include "agent/client/volumes/full_volumes.h"
#include "agent/client/volumes/host_volumes.h"
#include "agent/client/volumes/move_orders.h"
#include "agent/client/volumes/node_mounts.h"
#include "agent/client/volumes/transfers.h"
#include "agent/client/volumes/volume_disks.h"
#include "agent/model/group_data.h"
#include "agent/schema/standby.pb.h"
#include "agent/volumes/access.h"
#include "agent/volumes/rows.h"
#include "init/sys/kernel/host_file.h"

namespace steppe::client {
namespace {

using endpoint::Outcome;
using MaybeMount = std::optional<drivers::Mount>;

constexpr Duration kRestorePatience = std::chrono::seconds(5);

class WholeVolumeHost final : public VolumeHost {
 public:
  explicit WholeVolumeHost(NodeLink node) : node_(std::move(node)) {}

  void serve(endpoint::Dispatcher& dispatcher) override {
    using enum endpoint::Method;
    const auto add = [&]<endpoint::Method M>(auto member) {
      dispatcher.add<M>(node_.loop, [this, member](const auto& request, const endpoint::Call& call, auto& reply) {
        return (this->*member)(request, call, reply);
      });
    };
    add.operator()<kClientHostVolumeCreate>(&WholeVolumeHost::answer_host);
    add.operator()<kClientHostVolumeDelete>(&WholeVolumeHost::answer_host);
    add.operator()<kClientHostVolumeExport>(&WholeVolumeHost::answer_export);
    add.operator()<kClientHostVolumeImport>(&WholeVolumeHost::answer_import);
    add.operator()<kClientCSIController>(&WholeVolumeHost::answer_csi);
    add.operator()<kClientCSIUnpublish>(&WholeVolumeHost::answer_csi);
    add.operator()<kClientCSIExpand>(&WholeVolumeHost::answer_csi);
  }

  io::Task<void> start(Owner owner) override {
    const std::stop_token stop = stop_ = owner.stop;
    const auto spawn = owner.spawn;
    node_.client = std::make_unique<Owner>(std::move(owner));
    co_await copies_.load();
    co_await transfers_.recover();
    for (Part* part : parts_) co_await part->start();
    spawn(moves_.run(stop));
    spawn(full_.run(stop));
    spawn(disks_.run(stop));
    spawn(transfers_.run(stop));
    spawn(mounts_.run(mounted_, stop));
    spawn(host_volumes_.run(restored_, stop));
    spawn(csi_mounts_.run(stop));
    spawn(plugins_.report(stop));
    const io::Deadline patience = io::Deadline::in(node_.loop, kRestorePatience, stop);
    (void)co_await mounted_.wait(patience);
    (void)co_await restored_.wait(patience);
  }

  void allocs_known() override { node_.allocs_known = true; }

  void describe(schema::Node& node) const override {
    mounts_.describe(node);
    host_volumes_.describe(node);
    plugins_.describe(node);
    copies_.describe(node);
    full_.describe(node);
    disks_.describe(node);
    for (const Part* part : parts_) part->describe(node);
  }

  io::Task<Result<Opened>> open(Request request, std::stop_token stop) override {
    // In one order for all allocations: two that want the same volumes must not get one each.
    std::set<std::pair<std::string, std::string>> wanted;
    for (const schema::VolumeMount& mount : request.task->volume_mounts()) {
      const schema::VolumeRequest& block = group_of(*request.alloc)->volumes().at(mount.volume());
      wanted.emplace(volumes::source_of(block, request.alloc->name()), mount.volume());
    }
    const std::vector<std::string> on_mounts = add_mounts_of_declared(wanted);
    for (const std::string& path : request.bound_paths) {
      for (const std::string& name : mounts_.behind(path)) wanted.emplace(name, "");
    }

    STEPPE_CO_TRY_VOID(co_await wait_for_holds(request, stop));
    Opened opened;
    for (const std::pair<std::string, std::string>& volume : wanted) {
      const VolumeWait wait{node_.loop, node_.client->context.rng, request, volume.first};
      const auto once = [&] { return acquire(*request.alloc, volume.first, volume.second, stop); };
      STEPPE_CO_TRY(MaybeMount mount, co_await wait.until_acquired(once, stop));
      if (mount && !volume.second.empty()) opened.emplace(volume.second, *std::move(mount));
    }

    for (const std::string& path : on_mounts) {
      const auto create = [path] {
        std::error_code ignored;  // opening it says what is wrong
        std::filesystem::create_directories(path, ignored);
        return kernel::open_host(path, O_PATH);
      };
      STEPPE_CO_TRY_VOID(co_await node_.probes->open(path, create, stop));
    }

    STEPPE_CO_TRY_VOID(co_await node_.client->declared.open_rest(request, opened, stop));

    // The path of a volume that was missing is known only now.
    STEPPE_CO_TRY_VOID(co_await wait_for_holds(request, stop));
    co_return opened;
  }

  TaskPlugins& plugins() override { return plugins_; }
  NodeLink& link() override { return node_; }
  PathUses& uses() override { return uses_; }
  CopyRecords& copy_records() override { return copies_; }
  Result<> check_no_import(const std::string& path) const override { return transfers_.check_no_import(path); }
  void add_part(Part& part) override { parts_.push_back(&part); }
  void extend(Extension& extension) override {
    add_part(extension);
    moves_.seed_with(std::bind_front(&Extension::seed, &extension));
  }

  io::Task<Result<>> renew_lease(std::string alloc_id, io::Deadline deadline) override {
    schema::FailoverLeaseRequest request;
    request.set_alloc_id(std::move(alloc_id));
    request.set_shuts_down(node_.client != nullptr && node_.client->context.machine_ends);
    const auto renewed = co_await node_.call<endpoint::Method::kStandbyLease>(request, deadline);
    co_return renewed.ok() ? Result<>() : Error(renewed.error());
  }

 private:
  std::vector<VolumeHold> holds() const {
    std::vector<VolumeHold> all = copies_.holds();
    std::ranges::move(transfers_.holds(), std::back_inserter(all));
    return all;
  }

  std::optional<VolumeHold> hold_on(const std::string& alloc_id) const {
    for (const VolumeHold& hold : holds()) {
      if (uses_.uses(alloc_id, hold.path, hold.reach)) return hold;
    }
    return std::nullopt;
  }

  io::Task<VolumeWait::Acquired> check_released(std::string alloc_id, std::string path) const {
    const std::optional<VolumeHold> hold = hold_on(alloc_id);
    if (hold && hold->path == path) co_return Error(Code::kUnavailable, hold->why);
    co_return MaybeMount();
  }

  io::Task<Result<>> wait_for_holds(const Request& request, std::stop_token stop) {
    std::vector<std::string> paths;
    std::ranges::transform(holds(), std::back_inserter(paths), &VolumeHold::path);
    if (!paths.empty()) co_await uses_.resolve_links(std::move(paths), stop);

    while (const std::optional<VolumeHold> hold = hold_on(request.alloc->id())) {
      const VolumeWait wait{node_.loop, node_.client->context.rng, request, hold->name};
      const auto once = [&] { return check_released(request.alloc->id(), hold->path); };
      STEPPE_CO_TRY_VOID(co_await wait.until_acquired(once, stop));
    }
    co_return Result<>();
  }

  // A registered volume keeps its files when it is deleted.
  io::Task<Result<>> check_deletable(const schema::HostVolume& volume, std::stop_token stop) {
    STEPPE_CO_TRY_VOID(transfers_.check_free(host_volumes_.key_of(volume.namespace_(), volume.name())));
    if (volume.plugin_id().empty() || volume.host_path().empty()) co_return Result<>();

    co_await uses_.resolve_links({volume.host_path()}, std::move(stop));
    STEPPE_CO_TRY_VOID(transfers_.check_no_import(volume.host_path()));
    co_return uses_.check_unused(volume.host_path(), PathUse::Reach::kInside);
  }

  // On a machine a host_volume may lie on the disk of a `mount` block, and then waits for that. Returns the paths of those.
  std::vector<std::string> add_mounts_of_declared(std::set<std::pair<std::string, std::string>>& wanted) const {
    const std::string& root = node_.settings.host_path_root;
    std::vector<std::string> paths;
    for (const auto& [source, label] : std::set(wanted)) {
      if (root.empty() || !node_.client->declared.contains(source)) continue;
      const std::string& path = node_.client->declared.path_of(source);
      if (!path.starts_with(root + "/")) continue;

      for (const std::string& name : mounts_.behind(path.substr(root.size()))) {
        wanted.emplace(name, "");
        paths.push_back(path);
      }
    }
    return paths;
  }

  // Without a label, `source` is a `mount` block.
  io::Task<Result<MaybeMount>> acquire(const schema::Allocation& alloc, std::string source, std::string label,
                                       std::stop_token stop) {
    const schema::VolumeRequest block = label.empty() ? schema::VolumeRequest() : group_of(alloc)->volumes().at(label);
    const bool csi = block.type() == "csi";
    if (!csi) STEPPE_CO_TRY_VOID(transfers_.check_free(host_volumes_.key_of(alloc.namespace_(), source)));
    if (!csi && !node_.settings.mounts.contains(source)) co_return co_await host_volumes_.acquire(alloc, block, stop);
    io::Task<Result<drivers::Mount>> mounting =
        csi ? csi_mounts_.mount(alloc, label, stop) : mounts_.acquire(source, stop);
    STEPPE_CO_TRY(drivers::Mount mount, co_await std::move(mounting));
    co_return MaybeMount(std::move(mount));
  }

  // The leader's calls end with the client, too.
  struct Errand {
    Errand(const endpoint::Call& call, const std::stop_token& of_client)
        : deadline{call.deadline().at, source.get_token()},
          by_caller(call.deadline().stop, Stopper{source}),
          by_client(of_client, Stopper{source}) {}
    struct Stopper {
      std::stop_source source;
      void operator()() { source.request_stop(); }
    };
    std::stop_source source;
    io::Deadline deadline;
    std::stop_callback<Stopper> by_caller, by_client;
  };
  Result<> check_running() const {
    if (stop_.stop_possible() && !stop_.stop_requested()) return {};
    return {Code::kNotHere, "the node is starting or stopping"};
  }

  io::Task<Outcome<>> answer_host(const schema::HostVolumeRequest& request, const endpoint::Call& call,
                                  schema::HostVolumeReply& reply) {
    STEPPE_CO_TRY_VOID(check_running());
    const Errand errand(call, stop_);
    if (call.row().method == endpoint::Method::kClientHostVolumeDelete) {
      const std::string key = host_volumes_.key_of(request.volume().namespace_(), request.volume().name());
      STEPPE_CO_TRY_VOID(co_await check_deletable(request.volume(), errand.deadline.stop));
      STEPPE_CO_TRY_VOID(co_await host_volumes_.remove(request.volume(), errand.deadline));
      co_await transfers_.discard_upload(key, errand.deadline.stop);
    } else {
      *reply.mutable_volume() = request.volume();
      STEPPE_CO_TRY_VOID(co_await host_volumes_.create(*reply.mutable_volume(), errand.deadline));
    }
    co_return Outcome<>();
  }

  // Transfers know a host volume by the key under which the node offers it.
  template <class Request>
  Request with_key_as_name(Request request, std::string_view space) const {
    if (request.kind().empty() || request.kind() == model::kHostVolume)
      request.set_name(host_volumes_.key_of(space, request.name()));
    return request;
  }

  io::Task<Outcome<>> answer_export(const schema::VolumeExportRequest& request, const endpoint::Call& call,
                                    schema::VolumeExportReply& reply) {
    STEPPE_CO_TRY_VOID(check_running());
    const Errand errand(call, stop_);
    const auto keyed = with_key_as_name(request, request.query().namespace_());
    STEPPE_CO_TRY_VOID(co_await transfers_.read(keyed, reply, errand.deadline));
    co_return Outcome<>();
  }

  io::Task<Outcome<>> answer_import(const schema::VolumeImportRequest& request, const endpoint::Call& call,
                                    schema::VolumeImportReply& reply) {
    STEPPE_CO_TRY_VOID(check_running());
    const Errand errand(call, stop_);
    if (request.has_order()) {
      STEPPE_CO_TRY_VOID(co_await moves_.obey(request.order(), *reply.mutable_answer(), errand.deadline));
      co_return Outcome<>();
    }

    const auto keyed = with_key_as_name(request, request.write().namespace_());
    STEPPE_CO_TRY_VOID(co_await transfers_.write(keyed, reply, errand.deadline));
    if (reply.done() && node_.client->note_import) {
      co_await node_.client->note_import(request.write().namespace_(), request.kind(), request.name(),
                                         errand.deadline.stop);
    }
    co_return Outcome<>();
  }

  io::Task<Outcome<>> answer_csi(const schema::CSINodeRequest& request, const endpoint::Call& call,
                                 schema::CSINodeReply& reply) {
    STEPPE_CO_TRY_VOID(check_running());
    const Errand errand(call, stop_);
    if (call.row().method == endpoint::Method::kClientCSIUnpublish) {
      STEPPE_CO_TRY_VOID(co_await csi_mounts_.unmount(request.write().namespace_(), request.volume_id(),
                                                      request.claimant(), errand.deadline));
    } else if (call.row().method == endpoint::Method::kClientCSIExpand) {
      STEPPE_CO_TRY_VOID(
          co_await csi_mounts_.expand(request.volume_id(), request.claimant(), request.payload(), errand.deadline));
    } else {
      const auto plugin = plugins_.find(request.plugin_id(), volumes::kController);
      if (!plugin.ok()) co_return Error(Code::kNotHere, plugin.error().message());
      STEPPE_CO_TRY(*reply.mutable_payload(), co_await plugins_.call(*plugin, "Controller/" + request.method(),
                                                                     request.payload(), errand.deadline));
    }
    co_return Outcome<>();
  }

  NodeLink node_;
  NodeMounts mounts_{node_};
  HostVolumes host_volumes_{node_};
  PathUses uses_{node_};
  CopyRecords copies_{node_, uses_};
  VolumeTransfers transfers_{node_, uses_, copies_};
  MoveOrders moves_{node_, uses_, copies_, host_volumes_, transfers_};
  FullVolumes full_{node_};
  VolumeDisks disks_{node_};
  CsiPlugins plugins_{node_};
  CsiMounts csi_mounts_{node_, plugins_};
  io::Event mounted_{node_.loop}, restored_{node_.loop};
  std::stop_token stop_;
  std::vector<Part*> parts_;
};

}  // namespace

std::unique_ptr<VolumeHost> VolumeHost::make(io::Loop& loop, const log::Logger& logger, endpoint::Caller& servers,
                                             VolumeSettings settings, std::string region) {
  return std::make_unique<WholeVolumeHost>(
      NodeLink{loop, logger.with({{"part", "volumes"}}), servers, std::move(settings), std::move(region)});
}

}  // namespace steppe::client
