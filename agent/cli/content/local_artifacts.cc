#include "agent/cli/content/local_artifacts.h"

#include <algorithm>
#include <format>

#include "agent/cli/content/chunk_upload.h"
#include "agent/cli/content/program_kind.h"
#include "agent/cli/core/command.h"
#include "agent/lib/content_names/content_names.h"
#include "agent/model/groups/bound_uploads.h"
#include "agent/model/groups/project_job.h"
#include "agent/schema/job.pb.h"

namespace steppe::cli {
namespace {

namespace fs = std::filesystem;

// Returns a path of a task relative to the task's directory.
fs::path in_task_directory(std::string path) {
  constexpr std::string_view kLocal = "${NOMAD_TASK_DIR}";
  if (path.starts_with(kLocal)) path.replace(0, kLocal.size(), "local");
  return fs::path(path).relative_path().lexically_normal();
}

// Returns the file of this host that the task runs, if the artifact brings it.
std::optional<fs::path> program_in(const schema::Task& task, const schema::TaskArtifact& artifact,
                                   const LocalArtifact& local) {
  const auto command = task.config().find("command");
  if (command == task.config().end()) return std::nullopt;

  fs::path place = in_task_directory(artifact.relative_dest().empty() ? "local" : artifact.relative_dest());
  if (!local.is_folder && artifact.getter_mode() != "file") place /= local.file_name;

  // A driver also looks for a bare name in local/.
  const fs::path run = in_task_directory(command->second.text());
  for (const fs::path& candidate : {run, "local" / run}) {
    const fs::path inside = candidate.lexically_relative(place);
    if (!local.is_folder && inside == ".") return local.real;
    if (local.is_folder && !inside.empty() && *inside.begin() != "..") return local.real / inside;
  }
  return std::nullopt;
}

Result<> constrain_to_program(schema::Task& task, const fs::path& program) {
  const Result<LocalBlob> file = LocalBlob::of_path(program);
  if (!file.ok()) return {};
  STEPPE_TRY(const std::string head, file->read(0, kProgramHeadBytes));
  STEPPE_TRY(const std::string architecture, architecture_of(head));
  if (architecture.empty()) return {};

  schema::Constraint& constraint = *task.add_constraints();
  constraint.set_l_target(std::string(content::kArchitectureAttribute));
  constraint.set_operand("=");
  constraint.set_r_target(architecture);
  return {};
}

using ConfigBlock = google::protobuf::Map<std::string, schema::Value>;

std::vector<ConfigBlock*> blocks_below(const std::vector<ConfigBlock*>& parents, const char* key) {
  std::vector<ConfigBlock*> blocks;
  for (ConfigBlock* parent : parents) {
    if (!parent->contains(key) || !parent->at(key).has_list()) continue;
    for (schema::Value& item : *parent->at(key).mutable_list()->mutable_items()) {
      if (item.has_object()) blocks.push_back(item.mutable_object()->mutable_fields());
    }
  }
  return blocks;
}

bool binds_env_file(const schema::Job& job) {
  const auto is_it = [](const schema::TaskArtifact& artifact) { return artifact.getter_source() == "./.env"; };
  return std::ranges::any_of(job.task_groups(), [&](const schema::TaskGroup& group) {
    return std::ranges::any_of(group.tasks(),
                               [&](const schema::Task& task) { return std::ranges::any_of(task.artifacts(), is_it); });
  });
}

struct JobFolder {
  fs::path path;
  UploadBounds bounds;
  const Environment& environment;
  bool is_project = false;
  std::vector<LocalArtifact> artifacts = {};

  Result<> take_seeds(schema::Task& task) {
    for (ConfigBlock* block :
         blocks_below(blocks_below(blocks_below({task.mutable_config()}, "mount"), "volume_options"), "seed")) {
      const std::string written = block->contains("source") ? block->at("source").text() : "";
      if (written.empty() || !content::is_local_path(written)) continue;

      STEPPE_TRY(const fs::path real, bounds.resolve(path / written));
      seeds::ScanOptions options{.path = real};
      if (bounds.withheld.string().starts_with(options.path + "/"))
        options.nested.insert(bounds.withheld.lexically_relative(real));
      STEPPE_TRY(seeds::LocalSeed local, seeds::LocalSeed::scan(options, {}));
      STEPPE_TRY(SeedUpload seed, SeedUpload::of(std::move(local), environment));
      block->at("source").set_text(seed.source());
      artifacts.push_back({.written = "the seed " + written, .real = real, .seed = std::move(seed)});
    }
    return {};
  }

  Result<> add_access_list(const LocalArtifact& upload, const std::string& place, schema::Task& task) {
    LocalArtifact list{.written = "the owners and modes of " + upload.written, .file_name = "files.access"};
    STEPPE_TRY(kernel::Fd file, temporary_file(environment));
    STEPPE_TRY_VOID(kernel::write_all(file, "a temporary file", as_bytes(seeds::access_text(upload.access))));
    STEPPE_TRY(list.blob, LocalBlob::of_file(std::move(file), list.file_name));
    STEPPE_TRY_VOID(list.blob.compute_digest());

    schema::TaskArtifact& artifact = *task.add_artifacts();
    artifact.set_getter_source(list.source());
    artifact.set_getter_mode("file");
    artifact.set_relative_dest(place);
    if (!std::ranges::contains(artifacts, list.source(), &LocalArtifact::source)) artifacts.push_back(std::move(list));
    return {};
  }

  Result<> take(schema::Task& task, schema::TaskArtifact& artifact) {
    const std::string written = artifact.getter_source();
    const size_t query = std::min(written.find('?'), written.size());
    auto known = std::ranges::find(artifacts, written.substr(0, query), &LocalArtifact::written);
    if (known == artifacts.end()) {
      STEPPE_TRY(LocalArtifact read, LocalArtifact::read(path / written.substr(0, query), bounds, environment));
      read.written = written.substr(0, query);
      known = artifacts.insert(known, std::move(read));
    }

    if (artifact.getter_mode() == "file" && known->is_folder) return {Code::kInvalid, "it is a folder: leave mode out"};
    if (artifact.getter_mode() == "file" && artifact.relative_dest().empty())
      artifact.set_relative_dest("local/" + known->file_name);
    artifact.set_getter_source(known->source() + written.substr(query));

    const std::optional<fs::path> program = program_in(task, artifact, *known);
    if (program) STEPPE_TRY_VOID(constrain_to_program(task, *program));

    const std::string list = is_project ? model::access_list_of(artifact.relative_dest()) : "";
    return list.empty() ? Result<>() : add_access_list(*known, list, task);
  }
};

struct PlacedUpload {
  content::ArtifactName name;
  std::string task, destination;
};

std::vector<PlacedUpload> uploads_named(const schema::Job& job, const std::string& file_name) {
  std::vector<PlacedUpload> out;
  for (const schema::TaskGroup& group : job.task_groups()) {
    for (const schema::Task& task : group.tasks()) {
      for (const schema::TaskArtifact& artifact : task.artifacts()) {
        const Result<content::ArtifactName> name = content::ArtifactName::parse(artifact.getter_source());
        if (name.ok() && name->file_name == file_name)
          out.push_back({*name, group.name() + "/" + task.name(), artifact.relative_dest()});
      }
    }
  }
  return out;
}

// Returns the digest of the stored job's upload of that file name, by preference in the same task and place, or "".
std::string earlier_version(const schema::Job& stored, const schema::Job& job, const LocalArtifact& artifact) {
  std::pair<int, std::string> best;
  const std::vector<PlacedUpload> earlier = uploads_named(stored, artifact.file_name);
  for (const PlacedUpload& now : uploads_named(job, artifact.file_name)) {
    if (now.name.digest != artifact.blob.digest) continue;

    for (const PlacedUpload& old : earlier) {
      const int likeness = 1 + (old.task == now.task ? 2 : 0) + (old.destination == now.destination ? 1 : 0);
      if (likeness > best.first) best = {likeness, old.name.digest};
    }
  }
  return best.second;
}

// Returns how many bytes were sent, or nothing if the namespace had the file.
io::Task<Result<std::optional<uint64_t>>> store_artifact(Context& context, const http::Query& place,
                                                         const schema::Job& job, const LocalArtifact& artifact) {
  schema::ContentCommitRequest names;
  names.set_artifact(artifact.file_name);
  names.set_digest(artifact.blob.digest);

  if (suits_chunk_upload(artifact.blob)) {
    const Result<schema::ContentCommitReply> known = co_await commit_content(context, place, names);
    if (known.ok()) co_return std::nullopt;
    if (known.error().code() != Code::kNotFound) co_return known.error();

    // A new job has no earlier version, and a token need not be allowed to read one.
    schema::Job stored;
    (void)co_await context.get_into("/v1/job/" + http::percent_encode(job.id()), place, &stored);
    if (const std::string base = earlier_version(stored, job, artifact); !base.empty()) {
      const Result<uint64_t> sent =
          co_await store_changed_chunks(context, place, artifact.blob, artifact.file_name, base);
      if (sent.ok()) co_return std::optional(*sent);
    }
  }

  STEPPE_CO_TRY(const StoredBlob whole, co_await store_blob(context, place, artifact.blob, names));
  co_return whole.was_sent ? std::optional(artifact.blob.size) : std::nullopt;
}

}  // namespace

Result<LocalArtifact> LocalArtifact::read(const fs::path& path, const UploadBounds& bounds,
                                          const Environment& environment) {
  LocalArtifact out{.written = path};
  STEPPE_TRY(out.real, bounds.resolve(path));
  std::error_code failed;
  out.is_folder = fs::is_directory(out.real, failed);

  // A folder's name would tie the job to the place of a checkout.
  const std::string own_name = (path.has_filename() ? path : path.parent_path()).lexically_normal().filename();
  if (!out.is_folder) out.file_name = own_name;
  else out.file_name = (content::is_file_name(own_name) && own_name.size() < 190 ? own_name : "folder") + ".tar";
  if (!content::is_file_name(out.file_name))
    return {Code::kInvalid, "its name must be UTF-8 of at most 200 bytes, without control characters"};

  if (out.is_folder) {
    STEPPE_TRY(kernel::Fd archive, temporary_file(environment));
    STEPPE_TRY(out.access, write_folder_archive(out.real, bounds, archive));
    STEPPE_TRY(out.blob, LocalBlob::of_file(std::move(archive), out.file_name));
  } else {
    STEPPE_TRY(out.blob, LocalBlob::of_path(out.real));
  }
  STEPPE_TRY(out.access[""], seeds::access_of(out.real));
  STEPPE_TRY_VOID(out.blob.compute_digest());
  return out;
}

std::string LocalArtifact::source() const { return content::ArtifactName{blob.digest, file_name}.text(); }

Result<std::vector<LocalArtifact>> read_local_artifacts(const Environment& environment, const Flags& flags,
                                                        const std::string& job_file, schema::Job& job) {
  JobFolder folder{.path = job_file == "-" ? "" : fs::path(job_file).parent_path(), .environment = environment};
  std::error_code failed;
  if (!flags.on(kUploadOutside.name)) folder.bounds.folder = fs::canonical(folder.path / ".", failed);
  folder.is_project = model::is_docker_project(job);
  if (folder.is_project && !binds_env_file(job))
    folder.bounds.withheld = fs::canonical(folder.path / ".", failed) / ".env";

  for (schema::TaskGroup& group : *job.mutable_task_groups()) {
    for (schema::Task& task : *group.mutable_tasks()) {
      if (!failed) STEPPE_TRY_VOID(folder.take_seeds(task).wrap(std::format("task \"{}\": seed", task.name())));
      // take() may append an artifact.
      for (int index = 0; index < task.artifacts_size(); ++index) {
        schema::TaskArtifact& artifact = *task.mutable_artifacts(index);
        const std::string source = artifact.getter_source();
        if (!content::is_local_path(source)) continue;

        const std::string where = std::format(R"(task "{}": artifact "{}")", task.name(), source);
        if (source.contains("${"))
          return {Code::kInvalid, where + ": a path is read on this machine, so it cannot have a node's variables"};
        if (failed) return {Code::kIo, where + ": the job file's folder: " + failed.message()};
        STEPPE_TRY_VOID(folder.take(task, artifact).wrap(where));
      }
    }
  }
  return std::move(folder.artifacts);
}

io::Task<Result<>> upload_artifacts(Context& context, const schema::Job& job,
                                    const std::vector<LocalArtifact>& artifacts) {
  http::Query place = in_space(job.namespace_());
  if (context.options().region.empty() && !job.region().empty() && job.region() != "global")
    place.add("region", job.region());

  for (const LocalArtifact& artifact : artifacts) {
    if (artifact.seed) {
      context.ui().line(
          std::format("==> Sending {} ({})", printable(artifact.written), size_text(artifact.seed->local.new_bytes)));
      STEPPE_CO_TRY_VOID((co_await artifact.seed->send(context, place, {})).wrap(artifact.written));
      continue;
    }

    STEPPE_CO_TRY(const std::optional<uint64_t> sent,
                  (co_await store_artifact(context, place, job, artifact)).wrap(artifact.written));
    if (!sent && context.command().starts_with("compose ")) continue;

    const std::string what = std::format("{} ({}, {:.19})", printable(artifact.written), size_text(artifact.blob.size),
                                         artifact.blob.digest);
    if (!sent) context.ui().line("==> The cluster has " + what);
    else if (*sent == artifact.blob.size) context.ui().line("==> Uploaded " + what);
    else context.ui().line(std::format("==> Uploaded {}, by sending {}", what, size_text(*sent)));
  }
  co_return Result<>();
}

}  // namespace steppe::cli
