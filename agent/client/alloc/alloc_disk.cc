#include "agent/client/alloc/alloc_disk.h"

#include <format>

#include "agent/client/alloc/alloc_job.h"
#include "agent/client/context/task_group.h"
#include "agent/client/hooks/task_hook.h"
#include "agent/model/group_data.h"
#include "agent/schema/alloc.pb.h"
#include "agent/schema/job.pb.h"
#include "init/base/text.h"
#include "init/io/hang_guard.h"
#include "init/sys/access/directory_users.h"

namespace steppe::client {
namespace {

constexpr Duration kPreviousPeriod = std::chrono::milliseconds(200);
constexpr Duration kRemoveLimit = std::chrono::seconds(30);

struct DirectoryPlan {
  std::string id;
  std::vector<AllocDir::TaskSpec> tasks;
  std::string inherits_from = {};
  bool copied = false;  // that allocation's directory is a copy from another node
  bool was_here = false;
};

Result<AllocDir> build_directory(const ClientContext& context, const DirectoryPlan& plan) {
  Result<AllocDir> built = AllocDir::build(context.alloc_root, context.alloc_root_path, plan.id, plan.tasks);
  // Tasks without isolation do with their directories what they like. Those that still run there must keep their owner.
  if (!built.ok() && plan.was_here) {
    Result<AllocDir> found = AllocDir::open(context.alloc_root, context.alloc_root_path, plan.id);
    if (found.ok()) return found;
  }
  if (built.ok() && built->fresh()) STEPPE_TRY_VOID(kernel::admit_users(built->path(), context.alloc_dir_users));
  if (!built.ok() || plan.inherits_from.empty()) return built;

  STEPPE_TRY_VOID(AllocDir::take_over(context.alloc_root, plan.inherits_from, plan.id, plan.tasks));
  if (plan.copied) STEPPE_TRY_VOID(AllocDir::remove(context.alloc_root, plan.inherits_from));
  return built;
}

// Adds the writable layers and anonymous volumes of the allocation's containers.
Result<kernel::TreeUsage> with_containers(Result<kernel::TreeUsage> usage, const std::string& path,
                                          const std::string& alloc_id) {
  constexpr uint64_t kMostLayerEntries = 1'000'000;
  const Result<kernel::Beneath> roots = kernel::Beneath::at(path);
  if (!usage.ok() || !roots.ok()) return usage;

  STEPPE_TRY(const auto attempts, roots->list(""));
  for (const kernel::DirectoryEntry& attempt : attempts) {
    if (!attempt.name.starts_with(alloc_id + ".")) continue;
    const kernel::TreeUsage layer =
        kernel::tree_usage(*roots, attempt.name, kMostLayerEntries).value_or(kernel::TreeUsage());
    usage->bytes.count += layer.bytes.count;
    usage->entries += layer.entries;
    usage->complete = usage->complete && layer.complete;
    usage->too_deep = usage->too_deep || layer.too_deep;
  }
  return usage;
}

std::string describe_copy(const std::string& alloc_id, const FetchedDisk& disk) {
  std::string text =
      std::format("Copied the ephemeral disk of alloc {:.8} from its node: {} KiB", alloc_id, disk.size.count >> 10);
  if (!disk.left_out.empty()) text += ". Device files were left out, such as " + join(disk.left_out, ", ");
  if (!disk.simplified.empty())
    text +=
        ". This node cannot keep the owner, exact time or attributes of files such as " + join(disk.simplified, ", ");
  return text;
}

}  // namespace

std::string disk_excess(const kernel::TreeUsage& usage, uint64_t limit_mb) {
  if (usage.bytes > Bytes::mib(limit_mb))
    return std::format("the alloc uses {} MiB of its {} MiB ephemeral_disk", usage.bytes.count >> 20, limit_mb);

  // Files that cannot be counted may be of any size.
  if (usage.too_deep) return "the alloc's directories are nested too deep for its ephemeral_disk to be measured";
  if (usage.complete) return "";
  return std::format("the alloc has {} files or more, too many for its ephemeral_disk to be measured", usage.entries);
}

// Returns when nobody writes to the disk any more.
io::Task<Result<DiskSource>> AllocDisk::find_source(const schema::Allocation& alloc) {
  const std::stop_token stop = inheriting_.get_token();
  Result<DiskSource> source = co_await context_.find_disk(id_, stop);
  if (!source.ok() && source.error().code() != Code::kUnsupported) co_return source;

  // Without a HomeLink, only the allocation just before is known. Its token is listed with the node's allocations.
  if (!source.ok()) {
    source = DiskSource{alloc.previous_allocation()};
    while (!context_.disk_tokens) STEPPE_CO_TRY_VOID(co_await io::sleep_for(context_.loop, kPreviousPeriod, stop));
    if (context_.disk_tokens->contains(id_)) source->token = context_.disk_tokens->at(id_);
  }

  while (context_.unfinished(source->alloc_id))
    STEPPE_CO_TRY_VOID(co_await io::sleep_for(context_.loop, kPreviousPeriod, stop));
  co_return source;
}

io::Task<void> AllocDisk::copy_previous(const schema::Allocation& alloc, DiskSource source) {
  DiskFetch what{.previous = source.alloc_id, .token = source.token, .size = Bytes::mib(disk_limit_mb(alloc))};
  for (const AllocDir::TaskSpec& task : task_specs(alloc)) what.tasks.push_back(task.name);

  copying_ = true;
  changed_();
  const Result<FetchedDisk> copied = co_await context_.fetch_disk(std::move(what), inheriting_.get_token());
  copying_ = false;
  arrived_ = copied.ok();

  if (copied.ok()) {
    note_ = setup_message(describe_copy(source.alloc_id, *copied));
    logger_.info(note_->display());
  } else if (!inheriting_.stop_requested()) {
    note_ =
        setup_message(std::format("The ephemeral disk of alloc {:.8} was not copied, beginning with an empty one: {}",
                                  source.alloc_id, to_utf8(copied.error().message())));
    logger_.warn(note_->display());
  }
}

// Gives the allocation whose directory on this node has the disk, if any has. It fails only when it is stopped.
io::Task<Result<std::string>> AllocDisk::obtain_previous(const schema::Allocation& alloc) {
  waiting_ = !alloc.previous_allocation().empty();
  changed_();
  Result<DiskSource> found = co_await find_source(alloc);
  waiting_ = false;
  STEPPE_CO_TRY(const DiskSource source, std::move(found));
  if (source.alloc_id.empty()) co_return source.alloc_id;

  // Its own directory is made afterwards: where that exists, an earlier agent has done the copying.
  const kernel::Beneath& allocs = context_.alloc_root;
  auto look = [&] { return std::pair(allocs.stat(id_).ok(), allocs.stat(source.alloc_id + "/alloc").ok()); };
  const auto [done, here] = co_await io::run_blocking(context_.loop, std::move(look));

  if (!done && !source.token.empty()) {
    co_await copy_previous(alloc, source);
    if (!arrived_ && inheriting_.stop_requested()) co_return Error(Code::kCancelled, "the allocation was stopped");
  } else if (!done && !here) {
    const bool migrates = group_of(alloc)->ephemeral_disk().migrate();
    note_ = setup_message(std::format("The ephemeral disk of alloc {:.8} {}: beginning with an empty one",
                                      source.alloc_id, migrates ? "is gone, or its node is" : "is not on this node"));
  }
  co_return source.alloc_id;
}

io::Task<Result<>> AllocDisk::build(Alloc alloc, Past past, std::stop_token stop) {
  DirectoryPlan plan{.id = id_, .tasks = task_specs(*alloc), .was_here = past != Past::kNew || seen_running(*alloc)};

  // Before it takes a turn at being set up: the allocation before may need one to be recovered.
  Result<std::string> previous = std::string();
  if (model::has_sticky_disk(*group_of(*alloc)) && past != Past::kBegun && !seen_running(*alloc))
    previous = co_await obtain_previous(*alloc);
  if (previous.ok()) plan.inherits_from = *previous;
  plan.copied = arrived_;

  STEPPE_CO_TRY(const io::Permits::Held turn, co_await context_.setting_up.take({.stop = stop}));
  if (stop.stop_requested()) co_return Error(Code::kCancelled, "the agent leaves");
  STEPPE_CO_TRY(AllocDir built,
                co_await io::run_blocking(context_.loop, [&] { return build_directory(context_, plan); }));

  for (const std::string& warning : built.warnings()) logger_.debug(warning);
  if (!previous.ok() && built.fresh()) {
    note_ = setup_message("The allocation was stopped before it had taken over the ephemeral disk");
    note_->details[model::kDiskNotTaken] = "true";
  }
  directory_ = std::make_shared<const AllocDir>(std::move(built));
  co_return Result<>();
}

io::Task<void> AllocDisk::drop_secrets() {
  auto drop = [this] { return AllocDir::drop_secrets(context_.alloc_root, id_); };
  const Result<> dropped = co_await io::run_blocking(context_.loop, std::move(drop));
  if (!dropped.ok()) logger_.warn("secrets stay mounted", {{"error", dropped.error()}});
}

io::Task<Result<>> AllocDisk::restore_secrets(Alloc alloc) {
  const DirectoryPlan plan{.id = id_, .tasks = task_specs(*alloc)};
  STEPPE_CO_TRY_VOID(co_await io::run_blocking(context_.loop, [&] { return build_directory(context_, plan); }));
  co_return Result<>();
}

io::Task<Result<>> AllocDisk::remove() {
  STEPPE_CO_TRY(kernel::Beneath allocs, context_.alloc_root.sub("."));
  auto work = [allocs = std::move(allocs), id = id_] { return AllocDir::remove(allocs, id); };

  io::HangGuard guard(context_.loop);
  const io::Deadline deadline = io::Deadline::in(context_.loop, kRemoveLimit);
  STEPPE_CO_TRY(const std::vector<std::string> detached, co_await guard.run(std::move(work), deadline));
  for (const std::string& point : detached)
    logger_.warn("detached a mount that a task had left; its files are kept", {{"mount", point}});
  co_return Result<>();
}

io::Task<bool> AllocDisk::measure(std::vector<int> pids, uint64_t limit_mb) {
  const Result<kernel::TreeUsage> usage = co_await io::run_blocking(
      context_.loop, [&] { return with_containers(directory_->usage(pids), context_.container_roots, id_); });
  if (!usage.ok()) co_return false;

  used_ = usage->bytes;
  const bool was_within = excess_.empty();
  const uint64_t limit = Bytes::mib(limit_mb).count;
  excess_ = disk_excess(*usage, limit_mb);
  over_ = excess_.empty() ? 0 : usage->bytes.count > limit ? usage->bytes.count - limit : UINT64_MAX;
  if (!was_within || excess_.empty()) co_return false;

  logger_.warn("alloc is over its ephemeral_disk",
               {{"why", excess_}, {"used_bytes", usage->bytes.count}, {"limit_mb", limit_mb}});
  co_return true;
}

}  // namespace steppe::client
