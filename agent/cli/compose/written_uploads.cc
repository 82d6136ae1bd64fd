#include "agent/cli/compose/written_uploads.h"

#include <algorithm>
#include <format>

#include "agent/cli/compose/deployed_project.h"
#include "agent/cli/compose/upload_reader.h"
#include "agent/cli/content/upload.h"
#include "agent/cli/data/volume_archive.h"
#include "agent/compose/recorded_options.h"
#include "agent/model/advice/command_line.h"
#include "agent/model/groups/service_state.h"
#include "agent/model/groups/together.h"
#include "agent/model/update_kind.h"
#include "init/base/text.h"

namespace steppe::cli {
namespace {

using WritableUploads = std::map<compose::UploadPlace, compose::StorageOptions::Upload>;

WritableUploads writable_uploads_of(const schema::Job& job) {
  WritableUploads uploads = compose::uploads_of(job);
  std::erase_if(uploads, [](const auto& entry) { return !entry.second.is_writable; });
  return uploads;
}

// A task that has ended starts again with a new copy.
bool may_have_written(const schema::AllocListStub& alloc, const std::string& task) {
  const schema::TaskState& state = state_of_task(alloc, task);
  return state.started_at() > 0 && state.state() != "dead" && alloc.client_status() != "lost";
}

bool has_one_instance(const schema::Job& job) { return job.type() != "system" && model::instance_count(job) == 1; }

// A copy, and the allocation that has it.
struct HeldCopy {
  const schema::AllocListStub* alloc = nullptr;
  compose::UploadPlace place;
  UploadCopy copy = {};  // Its bind has no name if the project no longer has a writable one there.

  std::string title() const { return copy.bind.name.empty() ? "an upload of " + place.first : copy.bind.name; }

  Error refusal(const Error& cause) const {
    const std::string stop = CommandLine("compose stop").in(alloc->namespace_()).operand(place.first).quoted();
    const std::string give_up = copy.bind.name.empty() ? "run " + stop : "give -overwrite " + copy.bind.name;
    const std::string list = CommandLine("alloc fs")
                                 .in(alloc->namespace_())
                                 .operand(alloc->id().substr(0, 8))
                                 .operand(seeds::join_paths(place.first, place.second))
                                 .quoted();

    return {cause.code(),
            printable(std::format("{}: {}. Nothing is lost: {} shows its files. Copy what you need to this "
                                  "computer, with `compose cp` while it runs, and then {}",
                                  title(), cause.message(), list, give_up))};
  }
};

class UploadCarrier {
 public:
  UploadCarrier(Context& context, const ReplacedProject& project, kernel::Fd spool)
      : context_(context), project_(project), spool_(std::move(spool)), reader_(context, spool_) {}

  // The first import comes before the stop, so that a refusal finds the services running, and a crash loses little.
  io::Task<Result<std::optional<uint64_t>>> run(WritableUploads ending) {
    for (const schema::AllocListStub& alloc : project_.allocs.allocations())
      STEPPE_CO_TRY_VOID(co_await read_copies(alloc, ending));
    STEPPE_CO_TRY_VOID(co_await import_written());

    const compose::Names groups = groups_to_stop();
    if (groups.empty()) co_return std::optional<uint64_t>();
    STEPPE_CO_TRY(const uint64_t index, co_await stop(groups));
    STEPPE_CO_TRY(const bool has_changed, co_await read_last_writes(groups));
    if (has_changed) STEPPE_CO_TRY_VOID(co_await import_written());
    co_return std::optional(index);
  }

 private:
  io::Task<Result<>> read_copies(const schema::AllocListStub& stub, const WritableUploads& ending) {
    for (const auto& [place, upload] : ending) {
      const auto has_it = [&](const compose::Bind& bind) { return bind.meets_writer && bind.uploads.contains(place); };
      if (!may_have_written(stub, place.first) || std::ranges::any_of(project_.overwritten, has_it)) continue;

      HeldCopy& held = held_.emplace_back(&stub, place);
      if (const auto bind = std::ranges::find_if(project_.binds, has_it); bind != project_.binds.end())
        held.copy.bind = *bind;
      const Result<> read = co_await read_copy(held, upload);
      if (!read.ok()) co_return held.refusal(read.error().wrap("what the service has written cannot be read"));
    }
    co_return Result<>();
  }

  io::Task<Result<>> read_copy(HeldCopy& held, compose::StorageOptions::Upload upload) {
    // After a failed update, the allocation still has an earlier upload.
    schema::Allocation alloc;
    STEPPE_CO_TRY_VOID(co_await context_.get_into("/v1/allocation/" + held.alloc->id(), {}, &alloc));
    const WritableUploads own = writable_uploads_of(alloc.job());
    if (own.contains(held.place)) upload = own.at(held.place);

    STEPPE_CO_TRY(held.copy.sent, co_await reader_.read_sent(std::move(upload)));
    STEPPE_CO_TRY(held.copy.found, co_await reader_.read_running(held.alloc->id(), held.place));
    co_return Result<>();
  }

  bool can_import() const { return has_one_instance(project_.present) && has_one_instance(project_.next); }

  io::Task<Result<>> import_written() {
    std::map<std::string, std::vector<const HeldCopy*>> by_volume;
    for (const HeldCopy& held : held_) {
      const compose::Bind& bind = held.copy.bind;
      if (!held.copy.is_written() && !imported_.contains(bind.place.volume)) continue;

      if (bind.name.empty())
        co_return held.refusal({Code::kInvalid, "the service has written there, and no longer has that bind writable"});
      if (!can_import())
        co_return held.refusal({Code::kInvalid, "a service has written there, and each instance has its own files"});
      by_volume[bind.place.volume].push_back(&held);
    }

    for (const auto& [volume, copies] : by_volume) {
      const Result<> done = co_await import_volume_of(copies);
      if (!done.ok()) co_return copies[0]->refusal(done.error());
      imported_.insert(volume);
    }
    co_return Result<>();
  }

  // The project starts on the node to which its volume was imported.
  io::Task<Result<>> import_volume_of(const std::vector<const HeldCopy*>& held) {
    std::vector<UploadCopy> copies;
    std::set<std::string> names;
    for (const HeldCopy* one : held) {
      copies.push_back(one->copy);
      if (one->copy.is_written()) names.insert(one->title());
    }

    STEPPE_CO_TRY(kernel::Fd file, temporary_file(context_.environment()));
    STEPPE_CO_TRY_VOID(write_volume_archive(copies, spool_, file));
    STEPPE_CO_TRY(LocalBlob blob, LocalBlob::of_file(std::move(file), "a temporary file"));
    STEPPE_CO_TRY_VOID(blob.compute_digest());
    LocalFile archive{.size = blob.size, .digest = blob.digest.substr(blob.digest.find(':') + 1)};
    STEPPE_CO_TRY(archive.file, blob.file->duplicate());

    const VolumePlace volume{
        .name = copies[0].bind.place.volume, .node_id = held[0]->alloc->node_id(), .kind = model::kNamedVolume};
    const bool is_ours = imported_.contains(volume.name);
    if (!is_ours)
      context_.ui().line(
          printable("==> Keeping what services have written to " + join({names.begin(), names.end()}, ", ")));
    Result<> done =
        co_await import_archive(context_, volume, archive, is_ours ? PresentFiles::kReplace : PresentFiles::kRefuse);
    co_return std::move(done).wrap("import it into the volume " + volume.name);
  }

  // A service may write until it ends. Replicas that have written nothing are left to be replaced one at a time.
  compose::Names groups_to_stop() const {
    compose::Names groups;
    for (const HeldCopy& held : held_) {
      const schema::TaskGroup* group = model::find_group(project_.present, held.alloc->task_group());
      if (can_import() && group != nullptr && !held.copy.bind.name.empty() &&
          (group->count() == 1 || held.copy.is_written()))
        groups.insert(group->name());
    }
    return groups;
  }

  io::Task<Result<uint64_t>> stop(const compose::Names& groups) {
    schema::JobRegisterRequest request;
    *request.mutable_job() = project_.present;
    for (schema::TaskGroup& group : *request.mutable_job()->mutable_task_groups()) {
      if (groups.contains(group.name())) model::stop_group(group);
    }

    context_.ui().line(printable(
        std::format("==> Stopping {}, to keep the last writes to binds", join({groups.begin(), groups.end()}, ", "))));
    STEPPE_CO_TRY(const schema::JobRegisterReply reply, co_await resubmit_job(context_, std::move(request)));
    STEPPE_CO_TRY_VOID(co_await await_stop(context_, project_.present, groups, std::nullopt));
    co_return reply.job_modify_index();
  }

  // Returns whether a copy has changed.
  io::Task<Result<bool>> read_last_writes(const compose::Names& groups) {
    bool has_changed = false;
    for (HeldCopy& held : held_) {
      if (!groups.contains(held.alloc->task_group())) continue;

      Result<seeds::Entries> last = co_await reader_.read_stopped(held.alloc->id(), held.place, held.copy.found);
      if (!last.ok())
        co_return held.refusal(last.error().wrap("the service is stopped, and its last writes cannot be read"));
      has_changed = has_changed || *last != held.copy.found;
      held.copy.found = *std::move(last);
    }
    co_return has_changed;
  }

  Context& context_;
  const ReplacedProject& project_;
  FileSpool spool_;
  UploadReader reader_;
  std::vector<HeldCopy> held_;
  std::set<std::string> imported_;  // volumes
};

}  // namespace

io::Task<Result<std::optional<uint64_t>>> carry_written_uploads(Context& context, const ReplacedProject& project) {
  WritableUploads ending = writable_uploads_of(project.present);
  for (const auto& [place, upload] : writable_uploads_of(project.next)) ending.erase(place);
  if (ending.empty()) co_return std::optional<uint64_t>();

  STEPPE_CO_TRY(kernel::Fd spool, temporary_file(context.environment()));
  UploadCarrier carrier(context, project, std::move(spool));
  co_return co_await carrier.run(std::move(ending));
}

}  // namespace steppe::cli
