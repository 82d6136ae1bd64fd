#include <algorithm>
#include <format>
#include <utility>

#include "agent/cli/core/command.h"
#include "agent/cli/core/local_file.h"
#include "agent/cli/rollout/rollout_commands.h"
#include "agent/schema/rollout.pb.h"
#include "init/io/path_file.h"
#include "init/io/wait.h"

namespace steppe::cli {
namespace {

constexpr Duration kPublishAgain = std::chrono::seconds(1);
constexpr Duration kPatienceWithLeader = std::chrono::minutes(1);
constexpr Duration kPatienceWithCopies = std::chrono::minutes(15);

// The extensions that the builder has written beside the image: STEM.extensions/NAME.ext.
Result<std::vector<LocalFile>> extensions_beside(std::string_view image) {
  if (image.ends_with(".efi")) image.remove_suffix(4);
  const std::string directory = std::format("{}.extensions", image);
  std::vector<LocalFile> files;
  for (const std::string& name : io::list_path(directory).value_or(std::vector<std::string>())) {
    if (!name.ends_with(".ext")) continue;
    STEPPE_TRY(LocalFile file, open_local(std::format("{}/{}", directory, name)));
    files.push_back(std::move(file));
  }
  return files;
}

io::Task<Result<schema::ImagePublishReply>> ask_to_publish(Context& context, const LocalFile& file) {
  STEPPE_CO_TRY(const http::Response response, co_await context.exchange("PUT", "/v1/image/" + file.digest, {}));
  if (response.status == 404) co_return Error(Code::kNotHere, "the leader has not got the file");
  if (response.status != 200) co_return refusal(response);
  schema::ImagePublishReply reply;
  STEPPE_CO_TRY_VOID(read_answer(response.body, &reply));
  co_return reply;
}

io::Task<Result<>> send_image_file(Context& context, const LocalFile& file, std::string name) {
  context.ui().warn(printable(std::format("Sending {} ({})", name, size_text(file.size))));
  co_return co_await upload_file(context, "/v1/image/upload/", file);
}

// A file is sent only to a leader that says it has not got it: one that took over midway has not.
io::Task<Result<schema::ImagePublishReply>> publish_once(Context& context, const LocalFile& file,
                                                         const std::vector<LocalFile>& extensions) {
  Result<schema::ImagePublishReply> reply = co_await ask_to_publish(context, file);
  const bool lost = reply.ok() && reply->copies() == 0;
  if (lost || (!reply.ok() && reply.error().code() == Code::kNotHere)) {
    STEPPE_CO_TRY_VOID(co_await send_image_file(context, file, "the image"));
    reply = co_await ask_to_publish(context, file);
  }
  bool sent = false;
  for (int i = 0; reply.ok() && i < reply->image().extensions_size(); ++i) {
    const schema::ImageExtension& named = reply->image().extensions(i);
    const auto local = std::ranges::find(extensions, named.digest(), &LocalFile::digest);
    if (local == extensions.end() || (named.size() > 0 && !lost)) continue;
    STEPPE_CO_TRY_VOID(co_await send_image_file(context, *local, "the extension " + named.name()));
    sent = true;
  }
  if (sent) reply = co_await ask_to_publish(context, file);
  if (!reply.ok() && reply.error().code() == Code::kNotHere)
    co_return Error(Code::kUnavailable, "the leader changed during the upload");
  co_return reply;
}

void say_extensions(Context& context, const schema::Image& image) {
  for (const schema::ImageExtension& one : image.extensions()) {
    if (one.size() > 0) context.ui().line(printable(std::format("Extension {} is published with it", one.name())));
    else
      context.ui().warn(printable(
          std::format("Extension {0} is not published: {0}.ext is not in the image's .extensions folder", one.name())));
  }
}

}  // namespace

io::Task<int> image_publish(Context& context, const Flags& flags) {
  if (flags.words().size() != 1) co_return usage(context, "This command takes one argument: <path>");
  const Result<LocalFile> file = open_local(flags.words()[0]);
  if (!file.ok()) co_return fail(context, "reading the image", file.error());
  const Result<std::vector<LocalFile>> extensions = extensions_beside(flags.words()[0]);
  if (!extensions.ok()) co_return fail(context, "reading the image's extensions", extensions.error());
  const Result<http::Response> reached = co_await context.exchange("GET", "/v1/status/leader", {});
  if (!reached.ok()) co_return fail(context, "publishing the image", reached.error());
  const MonoTime began = context.loop().now();
  std::optional<MonoTime> failing_since;
  bool has_told_of_copies = false;
  while (true) {
    const Result<schema::ImagePublishReply> reply = co_await publish_once(context, *file, *extensions);
    const MonoTime now = context.loop().now();
    if (reply.ok() && 2 * reply->copies() > reply->servers()) {
      if (flags.on("json")) co_return print_json(context, *reply);
      const schema::Image& image = reply->image();
      context.ui().line(
          printable(std::format("Image {} for {}, signed by {}, is on {} of {} servers: {}", image.version(),
                                image.arch(), image.signer(), reply->copies(), reply->servers(), image.digest())));
      say_extensions(context, image);
      context.ui().line(printable(std::format("To roll it out: {0} rollout plan {1}, then {0} rollout start {1}",
                                              context.program(), image.version())));
      co_return 0;
    }
    if (reply.ok() && now - began > kPatienceWithCopies) {
      const std::string few =
          std::format("only {} of {} servers have its file; they go on copying it", reply->copies(), reply->servers());
      co_return fail(context, "publishing the image", Error(Code::kTimeout, few));
    }
    if (reply.ok() && !std::exchange(has_told_of_copies, true))
      context.ui().warn("Waiting until most servers have copied the files");
    if (reply.ok()) failing_since.reset();
    else if (!failing_since) failing_since = now;
    if (!reply.ok() && (!may_pass(reply.error()) || now - *failing_since > kPatienceWithLeader)) {
      co_return fail(context, "publishing the image", reply.error());
    }
    (void)co_await io::sleep_for(context.loop(), kPublishAgain, {});
  }
}

io::Task<int> image_list(Context& context, const Flags& flags) {
  if (!flags.words().empty()) co_return usage(context, kNoArguments);
  schema::ImageListReply reply;
  const Result<> got = co_await context.get_into("/v1/images", {}, &reply, "Images");
  if (!got.ok()) co_return fail(context, "listing images", got.error());
  if (flags.on("json")) co_return print_json(context, reply, "images");
  const bool verbose = flags.on("verbose");
  std::vector<Row> rows{{"Version", "Digest", "Arch", "Kernel", "Security", "Size", "Signer", "Published"}};
  for (const schema::Image& image : reply.images()) {
    rows.push_back({image.version(), verbose ? image.digest() : image.digest().substr(0, 12), image.arch(),
                    image.kernel(), std::to_string(image.security_version()), size_text(image.size()), image.signer(),
                    age(image.publish_time(), context.now_ns(), verbose)});
  }
  context.ui().line(rows.size() == 1 ? "No images are published" : table(rows));
  co_return 0;
}

io::Task<int> image_remove(Context& context, const Flags& flags) {
  if (flags.words().size() != 1) co_return usage(context, "This command takes one argument: <image>");
  const std::string path = "/v1/image/" + http::percent_encode(flags.words()[0]);
  const Result<http::Response> done = co_await context.request("DELETE", path, {});
  if (!done.ok()) co_return fail(context, "removing the image", done.error());
  context.ui().line("The image is removed from the servers; machines keep what lies in their slots");
  co_return 0;
}

}  // namespace steppe::cli
