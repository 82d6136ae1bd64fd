// `container image push` uses the API's own routes, so it trusts the cluster as every other command does.
#include <unistd.h>

#include <format>

#include "agent/cli/content/commands.h"
#include "agent/cli/content/image_files.h"
#include "agent/fetch/registry/reference.h"
#include "agent/lib/content_names/content_names.h"
#include "init/base/text.h"
#include "init/io/path_file.h"
#include "init/io/posix_child.h"
#include "init/sys/kernel/beneath.h"
#include "init/sys/kernel/process.h"

namespace steppe::cli {
namespace {

io::Task<Result<LocalBlob>> save_with(Context& context, std::string program, std::string image) {
  STEPPE_CO_TRY(kernel::Fd archive, temporary_file(context.environment()));
  STEPPE_CO_TRY(const kernel::Fd errors, kernel::memory_file("errors"));
  io::SpawnOptions options{.program = program, .arguments = {"save", "--", image}};
  for (const auto& [key, value] : context.environment())
    options.environment.push_back(std::format("{}={}", key, value));
  options.descriptors = {{archive.get(), STDOUT_FILENO}, {errors.get(), STDERR_FILENO}};

  const std::unique_ptr<io::Processes> processes = io::make_posix_processes(context.loop());
  STEPPE_CO_TRY(const std::unique_ptr<io::Child> child, processes->spawn(options));
  STEPPE_CO_TRY(const io::ExitStatus exit, co_await child->wait({}));
  if (exit.ok()) co_return LocalBlob::of_file(std::move(archive), image);

  const std::string said = kernel::read_all(errors, program, Bytes::mib(1)).value_or("");
  co_return Error(Code::kNotFound, std::format("{} says: {:.300}", program, printable(trim(said))));
}

io::Task<Result<FindImageFile>> open_source(Context& context, std::string source) {
  if (io::kind_of_path(source) != io::PathKind::kMissing) co_return open_image_files(source, context.environment());

  std::vector<std::string> reasons{"there is no such file or folder"};
  for (const char* name : {"docker", "podman"}) {
    const std::string program = find_in_path(context.environment(), name);
    if (program.empty()) continue;

    Result<LocalBlob> saved = co_await save_with(context, program, source);
    if (saved.ok()) co_return open_image_archive(*std::move(saved), context.environment());
    reasons.push_back(saved.error().message());
  }
  if (reasons.size() == 1) reasons.emplace_back("neither docker nor podman is installed");
  co_return Error(Code::kNotFound, join(reasons, "; "));
}

// The image keeps its repository and tag, without the registry that it came from.
Result<registry::Reference> name_in_cluster(const std::string& name) {
  STEPPE_TRY(registry::Reference reference, registry::Reference::parse(name));
  if (!reference.digest.empty()) return {Code::kInvalid, "give the image a name with a tag, and not a digest"};
  constexpr std::string_view kOfficial = "library/";
  if (reference.host == "docker.io" && reference.repository.starts_with(kOfficial))
    reference.repository.erase(0, kOfficial.size());
  return reference;
}

io::Task<Result<std::string>> push_files(Context& context, const LocalImage& image, const registry::Reference& name) {
  schema::ContentCommitRequest request;
  request.set_repository(name.repository);
  for (const LocalBlob& blob : image.blobs) {
    STEPPE_CO_TRY(const StoredBlob stored, co_await store_blob(context, {}, blob, request));
    context.ui().line(
        std::format("{:.19}  {} ({})", blob.digest, stored.was_sent ? "sent" : "already there", size_text(blob.size)));
  }

  schema::ContentCommitReply last;
  for (const LocalImage::Manifest& manifest : image.manifests) {
    request.set_manifest(manifest.text);
    request.set_media_type(manifest.media_type);
    if (&manifest == &image.manifests.back()) request.set_tag(name.tag);
    STEPPE_CO_TRY(last, co_await commit_content(context, {}, request));
  }
  context.ui().line(std::format("Pushed {}, which is {}", last.name(), last.blob().digest()));
  co_return last.blob().digest();
}

}  // namespace

std::string find_in_path(const Environment& environment, std::string_view program) {
  const auto path = environment.find("PATH");
  for (const std::string_view folder : split(path == environment.end() ? "" : std::string_view(path->second), ':')) {
    std::string candidate = std::format("{}/{}", folder, program);
    if (folder.starts_with('/') && ::access(candidate.c_str(), X_OK) == 0) return candidate;
  }
  return "";
}

io::Task<Result<std::string>> push_local_image(Context& context, std::string source, std::string name) {
  if (!name.empty()) STEPPE_CO_TRY_VOID(name_in_cluster(name));
  const bool is_path = io::kind_of_path(source) != io::PathKind::kMissing;
  STEPPE_CO_TRY(const FindImageFile files, co_await open_source(context, source));
  STEPPE_CO_TRY(const LocalImage image, read_local_image(files, is_path ? name : source));

  // A layout often has only a tag.
  if (name.empty() && is_path && image.name.find_first_of(":/") == std::string::npos)
    co_return Error(Code::kInvalid, "it does not say the image's name: give NAME:TAG after it");
  if (name.empty()) name = is_path ? image.name : source;
  STEPPE_CO_TRY(const registry::Reference reference, name_in_cluster(name));
  co_return co_await push_files(context, image, reference);
}

io::Task<int> push_image(Context& context, const Flags& flags) {
  const std::vector<std::string>& words = flags.words();
  if (words.empty() || words.size() > 2)
    co_return misused(context,
                      "This command takes an archive, an OCI layout or a local image, and may take a new name");

  const Result<std::string> pushed = co_await push_local_image(context, words[0], words.size() == 2 ? words[1] : "");
  co_return pushed.ok() ? 0 : fail(context, "pushing " + words[0], pushed.error());
}

}  // namespace steppe::cli
