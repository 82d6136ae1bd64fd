#include "agent/cli/compose/project_storage.h"

#include <algorithm>
#include <format>

#include "agent/cli/compose/external_volumes.h"
#include "agent/cli/compose/local_project.h"
#include "agent/cli/compose/trial_plan.h"
#include "agent/compose/bind_places.h"
#include "agent/compose/recorded_options.h"
#include "agent/jobspec/parse.h"
#include "agent/model/groups/project_tree.h"
#include "agent/model/groups/together.h"
#include "agent/model/settings/job_settings.h"
#include "agent/schema/homes.pb.h"
#include "agent/schema/rpc.pb.h"
#include "init/base/text.h"
#include "init/sys/kernel/host_path.h"

namespace steppe::cli {
namespace {

Result<compose::Translation> draft_of(const compose::Project& project, const compose::TranslateOptions& options) {
  ProjectFiles files;
  return compose::translate(project, options, files);
}

// A collected job for every node leaves no homes, and nor does an import for a project that has never run.
io::Task<void> find_own_volumes(Context& context, const compose::Project& project, compose::TranslateOptions& options) {
  const Result<compose::Translation> draft = draft_of(project, options);
  if (!draft.ok()) co_return;

  std::set<std::string> possible;
  for (const compose::Bind& bind : draft->binds) {
    if (bind.kind == compose::Bind::Kind::kTree) possible.insert(compose::own_volume_name(project.name, bind.name));
  }
  if (possible.empty()) co_return;

  std::set<std::string> missing = possible;
  (void)co_await erase_existing_volumes(context, missing);
  for (const std::string& name : possible) {
    if (!missing.contains(name)) options.storage.bind_volumes.insert(name);
  }
}

// Returns the other projects of the namespace by the volumes of their binds.
io::Task<Result<std::map<std::string, std::string>>> volumes_of_others(Context& context, const std::string& project) {
  http::Query query;
  query.add("meta", "true");
  schema::JobListReply reply;
  STEPPE_CO_TRY_VOID(co_await context.get_into("/v1/jobs", std::move(query), &reply, "Jobs"));

  std::map<std::string, std::string> owners;
  for (const schema::JobListStub& job : reply.jobs()) {
    const auto volumes = job.meta().find(job_settings::kBindVolumes.key);
    if (job.id() == project || volumes == job.meta().end()) continue;
    for (const std::string_view volume : split(volumes->second, ',')) owners.emplace(trim(volume), job.id());
  }
  co_return owners;
}

}  // namespace

std::vector<Flags::Spec> storage_flags() {
  using enum Flags::Spec::Kind;
  return {{"seed", kList, "send all files of this bind, also of an absolute folder"},
          {"no-seed", kList, "send no files of this bind"},
          {"overwrite", kList, "in a conflict, replace what a service has written in this bind"},
          {"keep", kList, "in a conflict, drop all your changes to this bind"},
          {"delete", kList, "delete the files of this bind that were sent, and that it now lacks here"},
          {"share-folders", kSwitch, "use absolute folders that another project of the namespace has"},
          {"host-paths", kText, "whose the absolute paths of a new project are: node or namespace"}};
}

io::Task<Result<bool>> read_recorded_options(Context& context, const std::string& project,
                                             const std::optional<schema::Job>& job,
                                             compose::TranslateOptions& options) {
  schema::HomeListReply homes;
  STEPPE_CO_TRY_VOID(co_await context.get_into(project_path(project) + "/homes", {}, &homes));
  compose::take_recorded_options(project, job ? &*job : nullptr, homes, options);
  co_return job || !homes.homes().empty();
}

io::Task<Result<BindsAtRemoval>> choose_deleted_binds(Context& context, const Flags& flags,
                                                      const compose::TranslateOptions& options,
                                                      const compose::Translation& translation,
                                                      ProjectVolumes& volumes) {
  BindsAtRemoval out;
  std::map<std::string, std::vector<std::string>> names;  // by volume
  for (const std::string& volume : options.storage.bind_volumes) names[volume] = {};
  for (const compose::Bind& bind : translation.binds) {
    // A folder that the job has never had is not the project's.
    if (bind.kind == compose::Bind::Kind::kTree || names.contains(bind.place.volume))
      names[bind.place.volume].push_back(bind.name);
  }
  if (flags.on("binds")) volumes.own.insert(model::tree_volume(volumes.project));

  std::map<std::string, std::string> others;
  if (flags.on("binds") && !options.storage.bind_volumes.empty()) {
    STEPPE_CO_TRY(others, co_await volumes_of_others(context, volumes.project));
  }
  for (const auto& [volume, paths] : names) {
    const bool is_deleted = flags.on("binds") && !others.contains(volume);
    (is_deleted ? volumes.own : volumes.kept).insert(volume);
    (is_deleted ? out.deleted : out.kept).push_back(paths.empty() ? volume : join(paths, ", "));
  }
  co_return out;
}

io::Task<Result<>> ProjectStorage::choose_host_paths(const schema::Job& draft, compose::StorageOptions& storage) {
  using enum compose::HostPaths;
  const std::string asked = flags_.text("host-paths");
  if (!asked.empty() && asked != "node" && asked != "namespace")
    co_return Error(Code::kInvalid, "-host-paths takes node or namespace");

  bool is_nodes = asked == "node";
  if (storage.host_paths != kUndecided) {
    if (asked.empty() || is_nodes == (storage.host_paths == kNode)) co_return Result<>();
    co_return Error(Code::kInvalid,
                    "-host-paths would part the project from its data: its first `up` has chosen otherwise");
  }

  if (asked.empty()) {
    STEPPE_CO_TRY(is_nodes, (co_await has_node_with(context_, draft, "driver.docker.volumes.enabled", "true"))
                                .wrap("look for nodes with host paths"));
  }
  storage.host_paths = is_nodes ? kNode : kNamespace;
  co_return Result<>();
}

io::Task<Result<>> ProjectStorage::join_shared_folders(Binds binds, compose::StorageOptions& storage) {
  std::erase_if(binds, [&](const compose::Bind& bind) {
    return bind.kind != compose::Bind::Kind::kFolder || storage.bind_volumes.contains(bind.place.volume);
  });
  if (binds.empty()) co_return Result<>();

  STEPPE_CO_TRY(const auto others, co_await volumes_of_others(context_, project_.name));
  for (const auto& [volume, owner] : others) {
    const std::optional<std::string> folder = model::folder_of_volume(volume);
    for (const compose::Bind& bind : binds) {
      if (!folder || (!kernel::path_lies_in(bind.name, *folder) && !kernel::path_lies_in(*folder, bind.name))) continue;
      if (!flags_.on("share-folders")) {
        co_return Error(Code::kExists,
                        printable(std::format("the project {} has the folder {}. Bind another than {}, or give "
                                              "-share-folders if both are to have the same files",
                                              owner, *folder, bind.name)));
      }
      storage.bind_volumes.insert(volume);
    }
  }
  co_return Result<>();
}

Result<> ProjectStorage::describe_writable_uploads(const compose::StorageOptions& storage) {
  const auto is_writable = [&](const compose::UploadPlace& place) { return storage.uploads.at(place).is_writable; };
  for (const compose::Bind& bind : binds_) {
    if (!bind.is_written || std::ranges::none_of(bind.uploads, is_writable)) continue;

    if (ProjectFiles().kind(bind.local_path) == compose::Files::Kind::kMissing)
      return {Code::kNotFound, printable(bind.name) + " was uploaded, and is not here: run this where its files are"};
    if (seeds_.is_named("overwrite", bind))
      report_.losses.push_back(std::format("What services have written to the upload of {}", bind.name));
  }
  return {};
}

std::vector<compose::Bind> ProjectStorage::overwritten_binds() const {
  Binds named = binds_;
  std::erase_if(named, [&](const compose::Bind& bind) { return !seeds_.is_named("overwrite", bind); });
  return named;
}

io::Task<Result<>> ProjectStorage::plan(const std::optional<schema::Job>& present, compose::TranslateOptions& options) {
  options.storage.names_local_files = false;
  STEPPE_CO_TRY(const bool has_past, co_await read_recorded_options(context_, project_.name, present, options));
  if (!has_past) co_await find_own_volumes(context_, project_, options);

  const Result<compose::Translation> first = draft_of(project_, options);
  if (!first.ok()) co_return Result<>();

  STEPPE_CO_TRY(const schema::Job job, jobspec::parse(project_.name + ".nomad.hcl", first->job_text, {}));
  if (first->has_host_paths) STEPPE_CO_TRY_VOID(co_await choose_host_paths(job, options.storage));
  STEPPE_CO_TRY(compose::Translation draft, draft_of(project_, options));
  STEPPE_CO_TRY_VOID(co_await join_shared_folders(draft.binds, options.storage));
  STEPPE_CO_TRY(draft, draft_of(project_, options));

  binds_ = std::move(draft.binds);
  STEPPE_CO_TRY_VOID(describe_writable_uploads(options.storage));
  if (model::instance_count(job) > 1 && std::ranges::any_of(binds_, &compose::Bind::is_written)) {
    const bool had_home = present && model::instance_count(*present) == 1;
    (had_home ? report_.losses : report_.notes)
        .emplace_back("Each instance has its own binds, and what it writes there has no home, copy or backup");
  }
  co_return co_await seeds_.plan(binds_, options.storage);
}

}  // namespace steppe::cli
