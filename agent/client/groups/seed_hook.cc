#include "agent/client/groups/seed_hook.h"

#include <algorithm>
#include <format>

#include "agent/client/containers/container_host.h"
#include "agent/client/containers/image_volumes.h"
#include "agent/lib/content_names/content_names.h"
#include "agent/model/groups/project_tree.h"
#include "agent/model/groups/together.h"
#include "agent/schema/alloc.pb.h"
#include "agent/schema/job.pb.h"
#include "agent/volumes/seeds/delivery.h"
#include "init/sys/bulk/priority.h"

namespace steppe::client {
namespace {

constexpr Duration kSeedFileLimit = std::chrono::hours(24), kSeedProgressPeriod = std::chrono::seconds(10);
constexpr const char* kSeedIsGone = "the cluster no longer has the files that were sent: send them again with -seed";

// The first instance has the tree that a single one had.
void move_to_instance(const schema::Allocation& alloc, drivers::ContainerMount& mount) {
  const uint64_t instance = model::instance_of_alloc(alloc.job(), alloc.name());
  if (instance == 0 || !model::is_tree_of(alloc.job(), mount.source)) return;

  const std::string top = std::format("instances/{}", instance);
  mount.subpath = seeds::join_paths(top, mount.subpath);
  for (auto& [path, source] : std::exchange(mount.seeds, {}))
    mount.seeds[seeds::join_paths(top, path)] = std::move(source);
}

class SeedHook final : public TaskHook {
 public:
  SeedHook(const TaskHookContext& context, std::string space, ContainerHost& host, ArtifactFetcher& fetcher,
           std::shared_ptr<volumes::Turns> turns)
      : context_(context), space_(std::move(space)), host_(host), fetcher_(fetcher), turns_(std::move(turns)) {}

  io::Task<Result<HookOutput>> prepare(const TaskInput& input, std::stop_token stop) override {
    const auto is_plain = [](const drivers::ContainerMount& mount) {
      return mount.subpath.empty() && mount.seeds.empty();
    };
    if (std::ranges::all_of(input.container->config->mounts, is_plain)) co_return HookOutput();

    // The driver then refuses the mount, and says why.
    const bool has_disk = co_await io::run_blocking(context_.loop, [&] { return can_keep_volumes(host_.options()); });
    if (!has_disk) co_return HookOutput();

    drivers::ContainerConfig config = *input.container->config;
    Report report;
    for (drivers::ContainerMount& mount : config.mounts) {
      move_to_instance(*input.alloc, mount);
      for (const auto& [path, source] : mount.seeds) {
        const model::MountedSeed seed{mount.source, path, source};
        STEPPE_CO_TRY_VOID((co_await settle(seed, report, stop)).wrap("the files for " + mount.target));
      }
    }

    if (!report.details.empty()) {
      TaskEvent event = setup_message(report.text);
      event.details.insert(report.details.begin(), report.details.end());
      context_.task.emit_event(std::move(event));
    }
    HookOutput output{.container = input.container};
    output.container->config = std::make_shared<const drivers::ContainerConfig>(std::move(config));
    co_return output;
  }

  TaskEvent failure_event(const Error& error) const override { return setup_failure(error); }

 private:
  // One event tells of all seeds, since a task keeps only a few.
  struct Report {
    std::string text = "Its volumes have the files that were sent";
    std::map<std::string, std::string> details;
  };

  // (blocks)
  Result<kernel::Beneath> open_volume(const std::string& path) const {
    STEPPE_TRY(const kernel::Beneath root, kernel::Beneath::at(host_.data_root()));
    STEPPE_TRY_VOID(root.make_directories(path, 0755));
    return root.sub(path);
  }

  io::Task<Result<>> settle(const model::MountedSeed& seed, Report& report, std::stop_token stop) {
    STEPPE_CO_TRY(const content::ArtifactName name, content::ArtifactName::parse(seed.source));
    const std::string path = std::format("volumes/{}/{}", space_, seed.volume);
    STEPPE_CO_TRY(const auto turn, co_await turns_->take(path, {.stop = stop}));
    STEPPE_CO_TRY(kernel::Beneath volume, co_await io::run_blocking(context_.loop, [&] { return open_volume(path); }));

    seeds::Delivery delivery(std::move(volume), seed.path, name.digest);
    STEPPE_CO_TRY(std::optional<std::string> reason,
                  co_await io::run_blocking(context_.loop, [&] { return delivery.outcome(); }));
    if (!reason) {
      STEPPE_CO_TRY(reason, co_await deliver(delivery, name.digest, stop));
    }

    report.details[(reason->empty() ? seeds::kAppliedDetail : seeds::kStoppedDetail) + seed.source] = *reason;
    if (!reason->empty())
      report.text = std::format("{} keeps its old files: {}", seeds::join_paths(seed.volume, seed.path), *reason);
    co_return Result<>();
  }

  io::Task<Result<std::string>> deliver(seeds::Delivery& delivery, std::string digest, std::stop_token stop) {
    const Result<> staged = co_await stage(delivery, std::move(digest), std::move(stop));
    if (staged.ok()) co_return co_await bulk::run(context_.loop, [&] { return delivery.finish(); });
    if (staged.error().code() != Code::kNotFound || staged.error().sys_errno() != 0) co_return staged.error();

    // A backup that is older than the seed must still start.
    STEPPE_CO_TRY(const bool has_files, co_await bulk::run(context_.loop, [&] { return delivery.stop(kSeedIsGone); }));
    if (has_files) co_return std::string(kSeedIsGone);
    co_return Error(Code::kUnavailable, kSeedIsGone);
  }

  io::Task<Result<>> stage(seeds::Delivery& delivery, std::string digest, std::stop_token stop) {
    STEPPE_CO_TRY(const kernel::Fd list, co_await download(delivery, std::move(digest), stop));
    const auto begin = [&]() -> Result<std::vector<size_t>> {
      STEPPE_TRY(const std::string text, kernel::read_all(list, "the list of files", seeds::kMaxSeedText));
      STEPPE_TRY(seeds::Seed seed, seeds::Seed::parse(text));
      return delivery.begin(std::move(seed));
    };
    STEPPE_CO_TRY(const std::vector<size_t> packs, co_await bulk::run(context_.loop, begin));

    MonoTime told = context_.loop.now();
    for (size_t i = 0; i < packs.size(); ++i) {
      if (context_.loop.now() - told > kSeedProgressPeriod) {
        told = context_.loop.now();
        context_.task.emit_event(setup_message(std::format("Receiving its files: {}%", 100 * i / packs.size())));
      }
      STEPPE_CO_TRY(const kernel::Fd pack, co_await download(delivery, delivery.seed().packs[packs[i]].digest, stop));
      STEPPE_CO_TRY_VOID(co_await bulk::run(context_.loop, [&] { return delivery.take_pack(packs[i], pack); }));
    }
    co_return Result<>();
  }

  io::Task<Result<kernel::Fd>> download(const seeds::Delivery& delivery, std::string digest, std::stop_token stop) {
    STEPPE_CO_TRY(const kernel::Beneath inbox,
                  co_await io::run_blocking(context_.loop, [&] { return delivery.inbox(); }));
    ArtifactFetcher::Request request{.source = content::ArtifactName{std::move(digest), seeds::kPackName}.text(),
                                     .destination = seeds::kPackName,
                                     .mode = "file",
                                     .max_bytes = seeds::kMaxSeedText,
                                     .space = space_};
    const io::Deadline deadline = io::Deadline::in(context_.loop, kSeedFileLimit, std::move(stop));
    STEPPE_CO_TRY_VOID(co_await fetcher_.fetch_file(inbox, std::move(request), deadline));
    co_return co_await io::run_blocking(context_.loop, [&] { return inbox.open_file(seeds::kPackName); });
  }

  const TaskHookContext context_;
  const std::string space_;
  ContainerHost& host_;
  ArtifactFetcher& fetcher_;
  const std::shared_ptr<volumes::Turns> turns_;
};

}  // namespace

std::unique_ptr<TaskHook> make_seed_hook(const TaskHookContext& context, const TaskInput& input, ContainerHost* host,
                                         ArtifactFetcher& fetcher, std::shared_ptr<volumes::Turns> turns) {
  if (host == nullptr || !input.is_container()) return nullptr;
  return std::make_unique<SeedHook>(context, input.alloc->namespace_(), *host, fetcher, std::move(turns));
}

}  // namespace steppe::client
