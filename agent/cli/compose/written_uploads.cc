#include "agent/cli/compose/written_uploads.h"

#include <algorithm>
#include <format>

#include "agent/cli/compose/deployed_project.h"
#include "agent/cli/compose/upload_reader.h"
#include "agent/cli/content/upload.h"
#include "agent/cli/data/volume_archive.h"
#include "agent/compose/recorded_options.h"
#include "agent/model/advice/command_line.h"
#include "agent/model/alloc_status.h"
#include "agent/model/groups/service_state.h"
#include "agent/model/groups/together.h"
#include "agent/model/update_kind.h"
#include "agent/volumes/seeds/delivery.h"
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

// An `up` that was interrupted has left services stopped, with their last writes in their last allocations.
io::Task<Result<std::vector<schema::AllocListStub>>> last_allocs_of_stopped(Context& context, const schema::Job& job) {
  schema::JobAllocationsReply all;
  STEPPE_CO_TRY_VOID(co_await context.get_into(project_path(job.id()) + "/allocations", {}, &all, "Allocations"));

  std::vector<schema::AllocListStub> last;
  for (const schema::AllocListStub& alloc : all.allocations()) {
    const schema::TaskGroup* group = model::find_group(job, alloc.task_group());
    if (group == nullptr || !model::is_stopped(*group) || alloc.desired_status() == "run") continue;
    if (std::cmp_greater_equal(model::alloc_index(alloc.name()).value_or(0), model::count_when_started(*group)))
      continue;

    const auto is_later = [&](const schema::AllocListStub& other) {
      return other.name() == alloc.name() && other.create_index() > alloc.create_index();
    };
    if (std::ranges::none_of(all.allocations(), is_later)) last.push_back(alloc);
  }
  co_return last;
}

bool has_one_instance(const schema::Job& job) { return job.type() != "system" && model::instance_count(job) == 1; }

// A copy, and the allocation that has it.
struct HeldCopy {
  const schema::AllocListStub* alloc = nullptr;
  compose::UploadPlace place;
  UploadCopy copy = {};  // Its bind has no name if the project no longer has a writable one there.

  std::string title() const { return copy.bind.name.empty() ? "an upload of " + place.first : copy.bind.name; }
  VolumePlace volume() const {
    return {.name = copy.bind.place.volume, .node_id = alloc->node_id(), .kind = model::kNamedVolume};
  }

  Error refusal(const Error& cause) const {
    const std::string stop = CommandLine("compose stop").in(alloc->namespace_()).operand(place.first).quoted();
    const std::string give_up = copy.bind.name.empty() ? "run " + stop : "give -overwrite " + copy.bind.name;
    const std::string list = CommandLine("alloc fs")
                                 .in(alloc->namespace_())
                                 .operand(alloc->id().substr(0, 8))
                                 .operand(seeds::join_paths(place.first, place.second))
                                 .quoted();

    return {cause.code(),
            printable(std::format("{}: {}. Nothing is lost: {} shows its files. Remove the cause, and run "
                                  "`compose up` again. Or copy what you need to this computer, and then {}",
                                  title(), cause.message(), list, give_up))};
  }
};

class UploadCarrier {
 public:
  UploadCarrier(Context& context, const ReplacedProject& project, kernel::Fd spool)
      : context_(context), project_(project), spool_(std::move(spool)), reader_(context, spool_) {}

  // The first import comes before the stop, so that a refusal finds the services running. It also keeps the owners of the
  // files for an `up` that goes on after an interruption.
  io::Task<Result<std::optional<uint64_t>>> run(WritableUploads ending) {
    for (const schema::AllocListStub& alloc : project_.allocs.allocations())
      STEPPE_CO_TRY_VOID(co_await read_copies(alloc, ending));
    if (can_import()) {
      STEPPE_CO_TRY(stopped_, co_await last_allocs_of_stopped(context_, project_.present));
    }
    for (const schema::AllocListStub& alloc : stopped_) STEPPE_CO_TRY_VOID(co_await read_copies(alloc, ending));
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
      if (std::ranges::any_of(project_.overwritten, has_it)) continue;

      const auto bind = std::ranges::find_if(project_.binds, has_it);
      const bool goes_on = bind != project_.binds.end();
      const bool has_ended = !may_have_written(stub, place.first);
      const bool has_last_writes = goes_on && state_of_task(stub, place.first).started_at() > 0;
      if (stub.desired_status() == "run" ? has_ended : !has_last_writes) continue;

      HeldCopy held{.alloc = &stub, .place = place, .copy = {.alloc_id = stub.id()}};
      if (goes_on) held.copy.bind = *bind;
      const Result<> read = co_await read_copy(held, upload);
      if (read.ok()) held_.push_back(std::move(held));
      else if (!has_ended || read.error().code() != Code::kNotFound)  // The node may have collected the allocation.
        co_return held.refusal(read.error().wrap("what the service has written cannot be read"));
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
    if (may_have_written(*held.alloc, held.place.first)) {
      STEPPE_CO_TRY(held.copy.found, co_await reader_.read_running(held.alloc->id(), held.place));
      co_return Result<>();
    }

    STEPPE_CO_TRY(seeds::Entries before, co_await read_earlier_import(held));
    before.insert(held.copy.sent.begin(), held.copy.sent.end());
    STEPPE_CO_TRY(held.copy.found, co_await reader_.read_stopped(held.alloc->id(), held.place, before));
    co_return Result<>();
  }

  // Returns what an interrupted `up` has imported of this copy. That volume may then be replaced.
  io::Task<Result<seeds::Entries>> read_earlier_import(const HeldCopy& held) {
    STEPPE_CO_TRY(const kernel::Fd file, temporary_file(context_.environment()));
    const Result<> exported = co_await export_archive(context_, held.volume(), file);
    if (!exported.ok() && exported.error().code() == Code::kNotFound) co_return seeds::Entries();
    STEPPE_CO_TRY_VOID(exported);

    const Result<seeds::Entries> records = spool_.add_archive(file, seeds::kRecords);
    if (!records.ok() || !records->contains(origin_record(held.alloc->id()))) co_return seeds::Entries();

    imported_.insert(held.volume().name);
    co_return spool_.add_archive(file, held.copy.bind.place.path);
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
      Result<> done = co_await import_volume_of(copies);
      if (!done.ok() && !imported_.contains(volume) && co_await is_from_earlier_up(copies))
        done = co_await import_volume_of(copies);
      if (!done.ok()) co_return copies[0]->refusal(done.error());
      imported_.insert(volume);
    }
    co_return Result<>();
  }

  io::Task<bool> is_from_earlier_up(const std::vector<const HeldCopy*>& copies) {
    for (const HeldCopy* held : copies) {
      if ((co_await read_earlier_import(*held)).ok() && imported_.contains(held->volume().name)) co_return true;
    }
    co_return false;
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

    const VolumePlace volume = held[0]->volume();
    const bool is_ours = imported_.contains(volume.name);
    if (!is_ours)
      context_.ui().line(
          printable("==> Keeping what services have written to " + join({names.begin(), names.end()}, ", ")));
    Result<> done =
        co_await import_archive(context_, volume, archive, is_ours ? PresentFiles::kReplace : PresentFiles::kRefuse);
    if (!done.ok() && done.error().code() == Code::kExists)
      co_return Error(Code::kExists, std::format("the volume {} has the files of another deployment", volume.name));
    co_return std::move(done).wrap("import it into the volume " + volume.name);
  }

  // A service may write until it ends. Replicas that have written nothing are left to be replaced one at a time.
  compose::Names groups_to_stop() const {
    compose::Names groups;
    for (const HeldCopy& held : held_) {
      const schema::TaskGroup* group = model::find_group(project_.present, held.alloc->task_group());
      if (can_import() && group != nullptr && !held.copy.bind.name.empty() &&
          (model::count_when_started(*group) == 1 || held.copy.is_written()))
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
  std::vector<schema::AllocListStub> stopped_;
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
