#include "agent/cli/compose/built_images.h"

#include <unistd.h>

#include <algorithm>
#include <format>

#include "agent/cli/content/commands.h"
#include "agent/model/groups/service_state.h"
#include "agent/model/pinned_image.h"
#include "init/io/posix_child.h"
#include "init/sys/kernel/beneath.h"
#include "init/sys/kernel/process.h"

namespace steppe::cli {
namespace {

constexpr std::string_view kBuiltImagePrefix = "steppe.internal/";

// Returns "" for an image from elsewhere.
std::string built_name_of(const schema::Task& task) {
  const std::string name = model::without_digest(model::image_of(task));
  return name.starts_with(kBuiltImagePrefix) ? name.substr(kBuiltImagePrefix.size()) : "";
}

io::Task<Result<>> build_image(Context& context, const compose::Build& build) {
  std::string program = find_in_path(context.environment(), "docker");
  if (program.empty()) program = find_in_path(context.environment(), "podman");
  if (program.empty()) {
    co_return Error(Code::kNotFound, std::format("neither docker nor podman is installed. Install one, or push the "
                                                 "image as {} with `container image push` and give -no-build",
                                                 build.name));
  }

  STEPPE_CO_TRY(const kernel::Fd input, kernel::memory_file("Dockerfile"));
  if (::pwrite(input.get(), build.dockerfile.data(), build.dockerfile.size(), 0) != std::ssize(build.dockerfile))
    co_return Error::from_errno(errno, "write the Dockerfile");

  // An attestation has the time of the build, and would make each image a new one.
  io::SpawnOptions options{
      .program = program, .arguments = {"build"}, .environment = {"BUILDX_NO_DEFAULT_ATTESTATIONS=1"}};
  options.arguments.insert(options.arguments.end(), build.arguments.begin(), build.arguments.end());
  for (const auto& [key, value] : context.environment())
    options.environment.push_back(std::format("{}={}", key, value));
  options.descriptors = {{input.get(), STDIN_FILENO}, {STDERR_FILENO, STDOUT_FILENO}, {STDERR_FILENO, STDERR_FILENO}};

  context.ui().line(std::format("==> Building {} with {}", build.service, program));
  const std::unique_ptr<io::Processes> processes = io::make_posix_processes(context.loop());
  STEPPE_CO_TRY(const std::unique_ptr<io::Child> child, processes->spawn(options));
  STEPPE_CO_TRY(const io::ExitStatus exit, co_await child->wait({}));
  if (!exit.ok()) co_return Error(Code::kInvalid, program + " build has failed");
  co_return Result<>();
}

}  // namespace

io::Task<Result<std::string>> build_and_push(Context& context, const compose::Build& build) {
  STEPPE_CO_TRY_VOID((co_await build_image(context, build)).wrap("build " + build.service));
  co_return (co_await push_local_image(context, build.name, "")).wrap("push " + build.name);
}

BuiltDigests built_digests(const schema::Job& job) {
  BuiltDigests out;
  for (const schema::TaskGroup& group : job.task_groups()) {
    for (const schema::Task& task : group.tasks()) {
      const std::string image = model::image_of(task), name = built_name_of(task);
      if (!model::is_one_off(group) && !name.empty() && image.contains('@'))
        out[name] = image.substr(image.find('@') + 1);
    }
  }
  return out;
}

void use_built_digests(const BuiltDigests& digests, schema::Job& job) {
  for (schema::TaskGroup& group : *job.mutable_task_groups()) {
    for (schema::Task& task : *group.mutable_tasks()) {
      const auto found = digests.find(built_name_of(task));
      if (model::is_one_off(group) || found == digests.end()) continue;
      (*task.mutable_config())["image"].set_text(
          std::format("{}{}@{}", kBuiltImagePrefix, found->first, found->second));
    }
  }
}

bool runs_build(const schema::Job& job, const compose::Names& groups, const compose::Build& build) {
  return std::ranges::any_of(job.task_groups(), [&](const schema::TaskGroup& group) {
    return groups.contains(group.name()) && std::ranges::contains(group.tasks(), build.name, built_name_of);
  });
}

}  // namespace steppe::cli
