#include "agent/model/hub/model_files.h"

#include <format>

#include "agent/lib/url/percent_encoding.h"
#include "agent/model/hub/model_source.h"

namespace steppe::hub {
namespace {

constexpr uint64_t kMaxFileBytes = uint64_t{1} << 50;  // The sum of all files cannot overflow.

bool is_hex(std::string_view text, size_t digits) {
  return text.size() == digits && text.find_first_not_of("0123456789abcdef") == std::string_view::npos;
}

Result<> add_files(const schema::TaskArtifact& model, const std::string& endpoint, std::vector<Download>& downloads) {
  STEPPE_TRY(const ModelSource source, ModelSource::parse(model));
  if (!model.has_model_pin())
    return {Code::kInvalid, "the servers have not pinned it: upgrade them, and run the job again"};
  const schema::ModelPin& pin = model.model_pin();
  STEPPE_TRY_VOID(check_pin(pin));

  uint64_t model_bytes = 0;
  for (const schema::ModelFile& file : pin.files()) model_bytes += file.size();

  const Repository repository{endpoint, source.selection.repository};
  const std::string& destination = model.relative_dest();
  const std::string folder = destination.empty() || destination.ends_with('/') ? destination : destination + "/";
  uint64_t bytes_before = 0;
  for (const schema::ModelFile& file : pin.files()) {
    schema::TaskArtifact artifact;
    artifact.set_getter_source(repository.url_of(pin.commit(), file.path()));
    artifact.set_getter_mode("file");
    artifact.set_relative_dest(folder + file.path());
    artifact.set_chown(model.chown());
    (*artifact.mutable_getter_options())["checksum"] = file.digest();
    (*artifact.mutable_getter_options())["archive"] = "false";
    if (source.token)
      (*artifact.mutable_getter_headers())["Authorization"] = "Bearer " + model.getter_options().at("token");

    downloads.push_back({std::move(artifact), file.size(), bytes_before, model_bytes});
    bytes_before += file.size();
  }
  return {};
}

}  // namespace

bool is_commit(std::string_view text) { return is_hex(text, 40); }

bool is_sha256_digest(std::string_view text) { return text.starts_with("sha256:") && is_hex(text.substr(7), 64); }

Result<> check_pin(const schema::ModelPin& pin) {
  if (!is_commit(pin.commit())) return {Code::kInvalid, "the pin has no commit"};
  if (pin.files().empty() || pin.files_size() > kMaxFiles)
    return {Code::kInvalid, std::format("the pin has {} files, expected 1 to {}", pin.files_size(), kMaxFiles)};

  std::string_view previous;
  for (const schema::ModelFile& file : pin.files()) {
    if (!is_safe_path(file.path()) || file.path() <= previous)
      return {Code::kInvalid, "the pin has a path that is unsafe, repeated or out of order"};
    if (!is_sha256_digest(file.digest()) || file.size() > kMaxFileBytes)
      return {Code::kInvalid, std::format("the pin has no valid digest and size for {}", file.path())};
    previous = file.path();
  }
  return {};
}

std::string Repository::url_of(std::string_view commit, std::string_view path) const {
  return std::format("{}/{}/resolve/{}/{}", endpoint, name, commit, percent_encode(path, "-._~/"));
}

Result<std::vector<Download>> downloads_of(const schema::Task& task, const std::string& endpoint) {
  std::vector<Download> downloads;
  for (const schema::TaskArtifact& artifact : task.artifacts()) {
    if (is_model(artifact)) STEPPE_TRY_VOID(add_files(artifact, endpoint, downloads).wrap(artifact.getter_source()));
    else downloads.push_back({artifact});
  }
  return downloads;
}

}  // namespace steppe::hub
