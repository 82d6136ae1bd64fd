#include "agent/cli/compose/project_storage.h"

#include <algorithm>
#include <format>

#include "agent/cli/compose/cluster_probes.h"
#include "agent/cli/compose/external_volumes.h"
#include "agent/cli/compose/local_project.h"
#include "agent/compose/bind_places.h"
#include "agent/compose/recorded_options.h"
#include "agent/jobspec/parse.h"
#include "agent/model/advice/command_line.h"
#include "agent/model/groups/project_tree.h"
#include "agent/model/groups/together.h"
#include "agent/model/settings/job_settings.h"
#include "agent/schema/homes.pb.h"
#include "agent/schema/rpc.pb.h"
#include "init/base/text.h"
#include "init/sys/kernel/host_path.h"

namespace steppe::cli {
namespace {

std::string pool_of_project(const compose::Project& project, const compose::TranslateOptions& options) {
  const compose::Node* own = project.root.find("x-steppe");
  return options.node_pool.empty() && own != nullptr ? own->text_at("node_pool") : options.node_pool;
}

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

  const std::string tree = model::tree_volume(project.name);
  std::set<std::string> missing = possible;
  missing.insert(tree);
  (void)co_await erase_existing_volumes(context, missing);
  for (const std::string& name : possible) {
    if (missing.contains(name)) continue;
    options.storage.bind_volumes.insert(name);
    if (missing.contains(tree)) options.edition = compose::kFirstEdition;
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
          {"host-paths", kText, "whose the absolute paths of a new project are: node or namespace"},
          kEditionFlag};
}

Result<int64_t> edition_of_flags(const Flags& flags, int64_t otherwise) {
  STEPPE_TRY(const int64_t edition, flags.count(kEditionFlag.name, otherwise));
  if (edition == compose::kFirstEdition || edition == compose::kCurrentEdition) return edition;
  return {Code::kInvalid, std::format("this release has the editions 1 and 2, and not {}", edition)};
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
  if (options.edition == compose::kFirstEdition) co_return out;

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

io::Task<Result<>> ProjectStorage::choose_edition(const std::optional<schema::Job>& present,
                                                  compose::TranslateOptions& options) {
  STEPPE_CO_TRY(const bool has_past, co_await read_recorded_options(context_, project_.name, present, options));
  const bool upgrades = context_.command() == "compose upgrade";
  if (!has_past) co_await find_own_volumes(context_, project_, options);

  const int64_t recorded = options.edition;
  STEPPE_CO_TRY(const int64_t asked, edition_of_flags(flags_, recorded));
  const std::string command = CommandLine("compose upgrade").in(context_.options().space).quoted(context_.program());
  if (has_past && asked != recorded) {
    co_return Error(Code::kInvalid, std::format("the project has edition {}, and -edition is for new ones. {} moves a "
                                                "project to the latest",
                                                recorded, command));
  }

  options.edition = upgrades ? compose::kCurrentEdition : asked;
  is_upgrade_ = options.edition > recorded;
  if (is_upgrade_ || (!has_past && options.edition != compose::kFirstEdition)) {
    const std::string why = "the servers, or all nodes for the project, have an earlier release";
    const bool is_too_old = co_await has_only_first_edition(context_, pool_of_project(project_, options));
    if (is_too_old && (upgrades || flags_.given(kEditionFlag.name)))
      co_return Error(Code::kUnsupported, why + ": upgrade them first");
    if (is_too_old) {
      options.edition = compose::kFirstEdition;
      report_.notes.push_back("The project gets edition 1, since " + why);
    }
  }

  if (options.edition == compose::kFirstEdition)
    report_.notes.push_back(std::format("The project keeps the rules of edition 1. {} gives it Docker's", command));
  co_return Result<>();
}

io::Task<Result<>> ProjectStorage::choose_host_paths(const std::string& pool, compose::StorageOptions& storage) {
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
    STEPPE_CO_TRY(is_nodes,
                  (co_await some_node_allows_host_paths(context_, pool)).wrap("look for nodes with host paths"));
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

Result<> ProjectStorage::describe_upgrade(const Binds& binds) {
  report_.notes.emplace_back(
      "The project moves to edition 2, which replaces all its services. Its volumes keep their data");
  for (const compose::Bind& bind : binds) {
    if (bind.kind == compose::Bind::Kind::kOwnVolume && !bind.was_upload)
      report_.notes.push_back(std::format("{0} stays in the volume {1}, and gets your files only with -seed {0}",
                                          bind.name, bind.place.volume));
    if (!bind.was_upload || !bind.is_written) continue;

    if (ProjectFiles().kind(bind.local_path) == compose::Files::Kind::kMissing)
      return {Code::kNotFound, printable(bind.name) + " is not here: upgrade the project where its files are"};
    report_.losses.push_back(
        std::format("{} starts once more with your files. To keep what a service has written there, "
                    "copy that here first with `compose cp`",
                    bind.name));
  }
  return {};
}

io::Task<Result<>> ProjectStorage::plan(const std::optional<schema::Job>& present, compose::TranslateOptions& options) {
  options.storage.names_local_files = false;
  STEPPE_CO_TRY_VOID(co_await choose_edition(present, options));
  const Result<compose::Translation> first = draft_of(project_, options);
  if (!first.ok()) co_return Result<>();

  STEPPE_CO_TRY(const schema::Job job, jobspec::parse(project_.name + ".nomad.hcl", first->job_text, {}));
  if (first->has_host_paths) STEPPE_CO_TRY_VOID(co_await choose_host_paths(job.node_pool(), options.storage));
  STEPPE_CO_TRY(compose::Translation draft, draft_of(project_, options));
  STEPPE_CO_TRY_VOID(co_await join_shared_folders(draft.binds, options.storage));
  STEPPE_CO_TRY(draft, draft_of(project_, options));

  if (is_upgrade_) STEPPE_CO_TRY_VOID(describe_upgrade(draft.binds));
  if (model::instance_count(job) > 1 && std::ranges::any_of(draft.binds, &compose::Bind::is_written)) {
    const bool had_home = present && model::instance_count(*present) == 1;
    (had_home ? report_.losses : report_.notes)
        .emplace_back("Each instance has its own binds, and what it writes there has no home, copy or backup");
  }
  co_return co_await seeds_.plan(std::move(draft.binds), options.storage);
}

}  // namespace steppe::cli
