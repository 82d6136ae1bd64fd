#include "agent/cli/compose/bind_seeds.h"

#include <unistd.h>

#include <algorithm>
#include <format>

#include "agent/cli/compose/local_project.h"
#include "agent/cli/compose/stored_artifacts.h"
#include "agent/cli/content/local_artifacts.h"
#include "agent/cli/core/input_file.h"
#include "agent/cli/core/terminal.h"
#include "agent/cli/data/transfer.h"
#include "agent/compose/long_forms.h"
#include "agent/lib/content_names/content_names.h"
#include "agent/model/group_data.h"
#include "agent/model/groups/project_tree.h"
#include "agent/schema/rpc.pb.h"
#include "init/base/text.h"
#include "init/io/path_file.h"
#include "init/upgrade/sha256.h"

namespace steppe::cli {
namespace {

using compose::Bind;

std::string origin_of(const Bind& bind) {
  std::string computer;
  for (const char* path : {"/etc/machine-id", "/proc/sys/kernel/hostname"})
    computer += read_input_file(path, Bytes::kib(1), Input::kBytes).value_or(std::string());
  return hex(upgrade::sha256(as_bytes(computer + bind.local_path))).substr(0, 16);
}

// It has only an owner and a mode to give away.
bool is_bare_folder(const Bind& bind) {
  const Result<std::vector<std::string>> names = io::list_path(bind.local_path);
  return names.ok() && names->empty();
}

io::Task<Result<seeds::Seed>> read_seed(Context& context, const schema::ContentBlob& blob) {
  if (blob.size() > seeds::kMaxSeedText.count)
    co_return Error(Code::kCorrupt, "the list of the sent files is too long");

  std::string text;
  const auto take = [&](std::string_view piece) {
    text += piece;
    return Result<>();
  };
  STEPPE_CO_TRY_VOID(co_await read_artifact(context, blob, take));
  co_return seeds::Seed::parse(text);
}

bool names_seed(const schema::Job& job, const std::string& source) {
  return std::ranges::contains(model::seeds_of(job), source, &model::MountedSeed::source);
}

// Returns the details of the events of all tasks that should run, with their nodes' names.
io::Task<Result<std::map<std::string, std::string>>> read_seed_events(Context& context, const schema::Job& job) {
  schema::JobAllocationsReply reply;
  STEPPE_CO_TRY_VOID(co_await context.get_into(project_path(job.id()) + "/allocations", {}, &reply, "Allocations"));

  std::map<std::string, std::string> details;
  for (const schema::AllocListStub& alloc : reply.allocations()) {
    if (alloc.desired_status() != "run") continue;
    for (const auto& [task, state] : alloc.task_states()) {
      for (const schema::TaskEvent& event : state.events()) {
        for (const auto& [key, value] : event.details()) details[key] = std::format("{}: {}", alloc.node_name(), value);
      }
    }
  }
  co_return details;
}

bool makes_home(const schema::Job& job, const std::string& volume) {
  return job.type() != "system" && std::ranges::any_of(job.task_groups(), [&](const schema::TaskGroup& group) {
           return std::ranges::any_of(model::group_data(group), [&](const model::GroupData& data) {
             return data.name == volume && data.writable && model::is_lasting(job, group, data);
           });
         });
}

std::string count_of_files(uint64_t count) { return std::format("{} file{}", count, count == 1 ? "" : "s"); }

uint64_t count_changed_files(const seeds::Entries& before, const seeds::Entries& after) {
  return std::ranges::count_if(after, [&](const auto& one) {
    const auto& [path, entry] = one;
    if (entry.type != seeds::Entry::Type::kFile && entry.type != seeds::Entry::Type::kLink) return false;
    const auto old = before.find(path);
    return old == before.end() || !entry.has_content_of(old->second) || entry.access != old->second.access;
  });
}

bool means_bind(const compose::Project& project, const std::string& word, const Bind& bind) {
  return word == bind.name || compose::PathBase{project.directory, "~"}.resolve(word) == bind.local_path;
}

}  // namespace

std::string BindSeeds::Planned::source() const {
  if (next) return next->source();
  return stored ? content::ArtifactName{stored->digest(), kSeedFileName}.text() : "";
}

bool BindSeeds::is_named(std::string_view flag, const Bind& bind) const {
  return std::ranges::any_of(flags_.list(flag),
                             [&](const std::string& word) { return means_bind(project_, word, bind); });
}

Result<> BindSeeds::check_flags() const {
  std::vector<std::string> names;
  for (const auto& [place, planned] : planned_) {
    names.push_back(planned.bind.name);
    for (const auto& [one, other] :
         {std::pair("overwrite", "keep"), std::pair("seed", "no-seed"), std::pair("seed", "delete")}) {
      if (is_named(one, planned.bind) && is_named(other, planned.bind))
        return {Code::kInvalid, std::format("{}: give -{} or -{}, not both", names.back(), one, other)};
    }
  }

  for (const char* flag : {"seed", "no-seed", "overwrite", "keep", "delete"}) {
    for (const std::string& word : flags_.list(flag)) {
      if (std::ranges::any_of(planned_,
                              [&](const auto& entry) { return means_bind(project_, word, entry.second.bind); }))
        continue;
      return {Code::kInvalid, std::format("-{} {}: it takes a bind that lives in a volume, and the project has {}",
                                          flag, word, names.empty() ? "none" : join(names, ", "))};
    }
  }
  return {};
}

// A revert brings back an older seed's name, and not its files. So the last one is looked for in all versions.
io::Task<Result<>> BindSeeds::find_stored() {
  STEPPE_CO_TRY(const http::Response answer,
                co_await context_.exchange("GET", project_path(project_.name) + "/versions", {}));
  if (answer.status == 404) co_return Result<>();
  if (answer.status != 200) co_return refusal(answer);
  schema::JobVersionsReply reply;
  STEPPE_CO_TRY_VOID(read_answer(answer.body, &reply));

  std::set<std::pair<compose::VolumePath, std::string>> named;
  for (const schema::Job& version : reply.versions()) {
    for (const model::MountedSeed& seed : model::seeds_of(version))
      named.insert({{seed.volume, seed.path}, seed.source});
  }

  for (const auto& [place, source] : named) {
    if (!planned_.contains(place)) continue;
    STEPPE_CO_TRY(const content::ArtifactName name, content::ArtifactName::parse(source));
    STEPPE_CO_TRY(const auto blob, co_await find_artifact(context_, name.digest));
    std::optional<schema::ContentBlob>& last = planned_.at(place).stored;
    if (blob && (!last || last->stored_at() < blob->stored_at())) last = blob;
  }
  co_return Result<>();
}

// An absolute folder of another computer has nothing to do with the project.
io::Task<Result<bool>> BindSeeds::wants_files(const Bind& bind, const seeds::Seed& previous) {
  const compose::Files::Kind kind = ProjectFiles().kind(bind.local_path);
  if (kind == compose::Files::Kind::kMissing || is_named("no-seed", bind)) co_return false;
  if (is_named("seed", bind)) co_return true;

  // Docker makes a folder in place of a file that is missing.
  const bool was_sent = previous.entries.contains(""), is_empty = kind == compose::Files::Kind::kEmptyFolder;
  if (is_empty && was_sent && previous.entries.at("").type == seeds::Entry::Type::kFile) co_return false;
  if (bind.kind == Bind::Kind::kTree) co_return true;
  if (bind.kind == Bind::Kind::kOwnVolume) co_return was_sent || !bind.uploads.empty();
  if (was_sent) co_return previous.origin == origin_of(bind);
  if (known_volumes_.contains(bind.place.volume) || bind.name == "/tmp" || bind.name == "/var/tmp") co_return false;
  if (is_empty) co_return is_bare_folder(bind);

  const std::string fact = printable(bind.name) + " has files on this computer";
  if (flags_.on("yes") || flags_.on("y") || flags_.on("dry-run")) {
    report_.notes.push_back(std::format("{}, and starts without them. -seed {} brings them", fact, bind.name));
    co_return false;
  }
  if (is_terminal(STDIN_FILENO)) co_return co_await confirm(context_, fact + ". Bring them into the cluster?");
  co_return Error(Code::kInvalid,
                  std::format("it has files on this computer: give -seed {0} to bring them, or -no-seed "
                              "{0} to start with an empty folder",
                              bind.name));
}

Result<seeds::LocalSeed> BindSeeds::scan(const Bind& bind, const seeds::Seed& previous) const {
  UploadBounds bounds;
  if (bind.kind != Bind::Kind::kFolder && !flags_.on(kUploadOutside.name) && !is_bare_folder(bind)) {
    STEPPE_TRY(bounds.folder, bounds.resolve(project_.directory));
  }

  seeds::ScanOptions options{.origin = origin_of(bind), .deletes = is_named("delete", bind)};
  STEPPE_TRY(options.path, bounds.resolve(bind.local_path));
  for (const auto& [place, other] : planned_) {
    if (other.bind.local_path.starts_with(bind.local_path + "/"))
      options.nested.insert(other.bind.local_path.substr(bind.local_path.size() + 1));
  }

  // A bind that names this file has it in a seed of its own.
  const std::string env_file = project_.directory + "/.env";
  if (env_file.starts_with(bind.local_path + "/")) options.nested.insert(env_file.substr(bind.local_path.size() + 1));

  constexpr uint64_t kBytesPerLine = Bytes::gib(1).count;
  uint64_t read = 0;
  options.on_read = [&](uint64_t bytes) {
    read += bytes;
    if (read / kBytesPerLine != (read - bytes) / kBytesPerLine)
      context_.ui().line(std::format("    reading {}: {}", printable(bind.name), size_text(read)));
  };
  return seeds::LocalSeed::scan(options, previous);
}

void BindSeeds::describe(const Planned& planned, const seeds::LocalSeed& local) {
  const Bind& bind = planned.bind;
  if (planned.stored && (is_named("keep", bind) || is_named("seed", bind) || is_named("overwrite", bind))) {
    report_.notes.push_back(
        std::format("{0}: what -keep drops counts as sent, also a new file. To deliver such a file, "
                    "use `compose cp`, or edit it and give -overwrite {0}",
                    bind.name));
  }

  if (planned.changed_files > 0 && flags_.on("dry-run")) {
    report_.notes.push_back(std::format("{} has {} to send ({})", bind.name, count_of_files(planned.changed_files),
                                        size_text(local.new_bytes)));
  }
  if (local.missing.empty()) return;

  const std::string files =
      std::format("{} that it lacks here, such as {}", count_of_files(local.missing.size()), local.missing[0]);
  if (is_named("delete", bind)) report_.losses.push_back(std::format("{} loses {}", bind.name, files));
  else report_.notes.push_back(std::format("{0} keeps {1}. -delete {0} deletes them", bind.name, files));
}

io::Task<Result<>> BindSeeds::plan_bind(Planned& planned) {
  const Bind& bind = planned.bind;
  const std::optional<schema::ContentBlob> stored = planned.stored;
  seeds::LocalSeed local;

  // A cluster's folder gives its flags each time. They act once, and again when a file changes.
  const bool is_repeated = stored && context_.command().starts_with("cluster ");
  if (is_named("seed", bind) && !is_repeated) {
    if (ProjectFiles().kind(bind.local_path) == compose::Files::Kind::kMissing)
      co_return Error(Code::kNotFound, "-seed needs it on this computer");
  } else if (stored) {
    STEPPE_CO_TRY(local.seed, co_await read_seed(context_, *stored));
  }

  const seeds::OnConflict last_choice = is_repeated ? local.seed.on_conflict : seeds::OnConflict::kStop;
  STEPPE_CO_TRY(const bool is_wanted, co_await wants_files(bind, local.seed));
  if (is_wanted) {
    // A folder that came from a Docker host may belong to a container's user.
    Result<seeds::LocalSeed> scanned = scan(bind, local.seed);
    if (scanned.ok()) planned.changed_files = count_changed_files(local.seed.entries, scanned->seed.entries);
    if (scanned.ok()) local = *std::move(scanned);
    else if (scanned.error().code() != Code::kDenied) co_return scanned.error();
    else if (!local.seed.entries.empty())
      report_.notes.push_back(std::format("{} is not sent: {}", bind.name, scanned.error().message()));
    else
      co_return Error(Code::kDenied,
                      std::format("{}. -no-seed {} starts without its files", scanned.error().message(), bind.name));
  }

  describe(planned, local);
  planned.bytes = local.seed.packed_bytes();
  local.seed.previous = stored ? stored->digest() : "";
  local.seed.on_conflict = is_named("overwrite", bind) ? seeds::OnConflict::kOverwrite
                           : is_named("keep", bind)    ? seeds::OnConflict::kKeep
                                                       : seeds::OnConflict::kStop;
  const bool differs = local.changed > 0 || (is_named("delete", bind) && !local.missing.empty()) ||
                       (local.seed.on_conflict != seeds::OnConflict::kStop && local.seed.on_conflict != last_choice);
  if (!differs || local.seed.entries.empty()) co_return Result<>();

  STEPPE_CO_TRY(SeedUpload upload, SeedUpload::of(std::move(local), context_.environment()));
  if (stored) upload.stored_packs.insert(stored->references().begin(), stored->references().end());
  planned.next = std::move(upload);
  co_return Result<>();
}

io::Task<Result<>> BindSeeds::plan(std::vector<Bind> binds, compose::StorageOptions& storage) {
  known_volumes_ = storage.bind_volumes;
  for (const Bind& bind : binds) planned_.emplace(bind.place, Planned{bind});
  STEPPE_CO_TRY_VOID(check_flags());
  if (!planned_.empty()) STEPPE_CO_TRY_VOID(co_await find_stored());

  storage.seeds.clear();
  for (auto& [place, planned] : planned_) {
    STEPPE_CO_TRY_VOID((co_await plan_bind(planned)).wrap(printable(planned.bind.name)));
    if (!planned.source().empty()) storage.seeds[place] = {planned.source(), planned.bytes};
    if (is_named("delete", planned.bind)) storage.emptied.insert(planned.bind.local_path);
  }
  co_return Result<>();
}

io::Task<Result<>> BindSeeds::send(const schema::Job& job) {
  for (const auto& [place, planned] : planned_) {
    if (!planned.next) continue;
    if (!names_seed(job, planned.source())) {
      // No later `up` would send it unasked.
      if (planned.bind.kind != Bind::Kind::kTree && !planned.stored)
        context_.ui().warn(printable(
            std::format("{0} is not sent, since its services are left out. Give -seed {0} when you start them",
                        planned.bind.name)));
      continue;
    }

    const std::string name = printable(planned.bind.name);
    const seeds::LocalSeed& local = planned.next->local;
    if (local.new_bytes > 0)
      context_.ui().line(std::format("==> Sending {}: {} ({})", name, count_of_files(planned.changed_files),
                                     size_text(local.new_bytes)));

    Transfer transfer(context_);
    const auto progress = [&](uint64_t done) { transfer.progress("sending", done, local.new_bytes); };
    STEPPE_CO_TRY(const uint64_t reused, (co_await planned.next->send(context_, {}, progress)).wrap(name));
    if (reused >= seeds::kPackSize.count)
      context_.ui().line(std::format("    Resumed: {} were there already", size_text(reused)));
  }
  co_return Result<>();
}

// Data that has a home has copies and backups of its own, and would fill the servers' disks. A later `up` tries again.
io::Task<void> BindSeeds::release_packs(const Planned& planned, const schema::Job& job) {
  if (planned.bytes < seeds::kPackSize.count || !makes_home(job, planned.bind.place.volume)) co_return;

  schema::ContentCommitRequest names;
  names.set_artifact(kSeedFileName);
  if (planned.next) names.set_digest(planned.next->list.digest);
  else if (planned.stored && !planned.stored->references().empty()) names.set_digest(planned.stored->digest());
  if (!names.digest().empty()) (void)co_await commit_content(context_, {}, names);
}

io::Task<bool> BindSeeds::finish(const schema::Job& job) {
  if (model::seeds_of(job).empty()) co_return true;
  const auto events = co_await read_seed_events(context_, job);
  if (!events.ok()) {
    context_.ui().error("It is not known whether the files have arrived: " + events.error().message());
    co_return false;
  }

  bool has_all = true;
  for (const auto& [place, planned] : planned_) {
    if (!names_seed(job, planned.source())) continue;
    const auto stopped = events->find(seeds::kStoppedDetail + planned.source());
    if (stopped == events->end()) {
      if (events->contains(seeds::kAppliedDetail + planned.source())) co_await release_packs(planned, job);
      continue;
    }

    has_all = false;
    const std::string& name = planned.bind.name;
    context_.ui().error(printable(std::format("{} has got none of your changes on node {}", name, stopped->second)));
    context_.ui().error(printable(
        std::format("    In a conflict, -overwrite {0} takes your files, and -keep {0} drops all your changes", name)));
    context_.ui().error("    Do not overwrite a database's files: a mix of two states can ruin it");
    context_.ui().error("    A file that an earlier -keep has dropped counts as changed by a service");
  }
  co_return has_all;
}

}  // namespace steppe::cli
