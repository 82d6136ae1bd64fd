#include <format>

#include "agent/cli/core/command.h"
#include "agent/cli/core/local_file.h"
#include "agent/cli/rollout/rollout_commands.h"
#include "agent/schema/rollout.pb.h"
#include "init/io/wait.h"

namespace steppe::cli {
namespace {

constexpr Duration kPublishAgain = std::chrono::seconds(1);
constexpr Duration kPatienceWithLeader = std::chrono::minutes(1);
constexpr Duration kPatienceWithCopies = std::chrono::minutes(15);

// The file is sent only to a leader that says it has not got it: one that took over midway has not.
io::Task<Result<schema::ImagePublishReply>> publish_once(Context& context, const LocalFile& file) {
  const std::string path = "/v1/image/" + file.digest;
  schema::ImagePublishReply reply;
  STEPPE_CO_TRY(http::Response response, co_await context.exchange("PUT", path, {}));
  if (response.status == 200) STEPPE_CO_TRY_VOID(read_answer(response.body, &reply));
  if (response.status == 404 || (response.status == 200 && reply.copies() == 0)) {
    STEPPE_CO_TRY_VOID(co_await upload_file(context, "/v1/image/upload/", file));
    STEPPE_CO_TRY(response, co_await context.exchange("PUT", path, {}));
    if (response.status == 404) co_return Error(Code::kUnavailable, "the leader changed during the upload");
  }
  if (response.status != 200) co_return refusal(response);
  STEPPE_CO_TRY_VOID(read_answer(response.body, &reply));
  co_return reply;
}

}  // namespace

io::Task<int> image_publish(Context& context, const Flags& flags) {
  if (flags.words().size() != 1) co_return usage(context, "This command takes one argument: <path>");
  const Result<LocalFile> file = open_local(flags.words()[0]);
  if (!file.ok()) co_return fail(context, "reading the image", file.error());
  const Result<http::Response> reached = co_await context.exchange("GET", "/v1/status/leader", {});
  if (!reached.ok()) co_return fail(context, "publishing the image", reached.error());
  const MonoTime began = context.loop().now();
  std::optional<MonoTime> failing_since;
  while (true) {
    const Result<schema::ImagePublishReply> reply = co_await publish_once(context, *file);
    const MonoTime now = context.loop().now();
    if (reply.ok() && 2 * reply->copies() > reply->servers()) {
      if (flags.on("json")) co_return print_json(context, *reply);
      const schema::Image& image = reply->image();
      context.ui().line(
          printable(std::format("Image {} for {}, signed by {}, is on {} of {} servers: {}", image.version(),
                                image.arch(), image.signer(), reply->copies(), reply->servers(), image.digest())));
      context.ui().line(printable(
          std::format("Next: {0} rollout plan {1}, then {0} rollout start {1}", context.program(), image.version())));
      co_return 0;
    }
    if (reply.ok() && now - began > kPatienceWithCopies) {
      const std::string few =
          std::format("only {} of {} servers have its file; they go on copying it", reply->copies(), reply->servers());
      co_return fail(context, "publishing the image", Error(Code::kTimeout, few));
    }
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
