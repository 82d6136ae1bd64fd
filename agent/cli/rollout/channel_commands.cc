#include <algorithm>
#include <format>

#include "agent/cli/core/input_file.h"
#include "agent/cli/core/local_file.h"
#include "agent/cli/rollout/rollout_commands.h"
#include "agent/cli/rollout/rollout_settings.h"
#include "agent/schema/channel.pb.h"
#include "init/base/text.h"
#include "init/io/path_file.h"

namespace steppe::cli {
namespace {

using ChannelAnswer = io::Task<Result<schema::ChannelReply>>;

void print_channel(Context& context, const schema::ChannelReply& reply) {
  const schema::ChannelSettings& settings = reply.channel().settings();
  const schema::ChannelIndex& index = reply.channel().index();
  std::vector<Row> facts{{"URL", settings.url()}, {"Policy", settings.policy()}, {"State", reply.state()}};
  if (const schema::RolloutSpec& spec = settings.rollout(); !spec.window().empty())
    facts.push_back(
        {"Window", std::format("{} for {}", spec.window(), format_duration(Duration(spec.window_duration())))});
  if (reply.channel().has_index()) {
    facts.insert(facts.end(), {{"Name", index.name()},
                               {"Version", index.version()},
                               {"Checked", date(reply.channel().checked())},
                               {"Index Expires", date(index.expires())}});
  }
  if (const schema::ChannelKeys& keys = reply.channel().keys(); keys.serial() > 0)
    facts.push_back(
        {"Keys", std::format("serial {}, {} index key", keys.serial(), keys.index_key().empty() ? "no" : "with an")});
  if (!reply.problem().empty()) facts.push_back({"Problem", reply.problem()});
  context.ui().line(key_values(facts));

  std::vector<Row> fixes{{"Fix", "Package", "Urgency", "Description"}};
  for (const schema::ChannelFix& fix : index.fixes())
    fixes.push_back({fix.id(), fix.package(), fix.urgency(), fix.description()});
  if (fixes.size() > 1) context.ui().line("\n" + table(fixes));

  if (reply.state() == "available" && settings.policy() == "announce")
    context.ui().line(std::format("\nNext: {} rollout start '{}'", context.program(), printable(index.version())));
}

ChannelAnswer put_channel(Context& context, std::string path, schema::ChannelRequest request) {
  schema::ChannelReply reply;
  STEPPE_CO_TRY_VOID(co_await context.put_into(std::move(path), {}, request, &reply));
  co_return reply;
}

ChannelAnswer channel_status(Context& context, const Flags&) {
  schema::ChannelReply reply;
  STEPPE_CO_TRY_VOID(co_await context.get_into("/v1/channel", {}, &reply));
  co_return reply;
}

ChannelAnswer channel_check(Context& context, const Flags&) { return put_channel(context, "/v1/channel/check", {}); }

ChannelAnswer channel_leave(Context& context, const Flags&) {
  STEPPE_CO_TRY_VOID(co_await context.request("DELETE", "/v1/channel", {}));
  co_return schema::ChannelReply();
}

ChannelAnswer channel_follow(Context& context, const Flags& flags) {
  if (!flags.given("key"))
    co_return Error(Code::kInvalid, "-key is missing: the certificate that the channel is signed with");

  schema::ChannelRequest request;
  schema::ChannelSettings& settings = *request.mutable_settings();
  if (!flags.words().empty()) settings.set_url(flags.words()[0]);
  settings.set_policy(flags.text("policy"));
  STEPPE_CO_TRY(*settings.mutable_key(), read_unchecked_text(flags.text("key"), Bytes::kib(32)));
  if (settings.key().contains("PRIVATE KEY"))
    co_return Error(Code::kInvalid, "-key takes the certificate, not the private key");

  STEPPE_CO_TRY(const Duration interval, parse_duration(flags.text("interval", "1h")).wrap("-interval"));
  settings.set_interval(interval.count());
  STEPPE_CO_TRY_VOID(take_rollout_flags(flags, *settings.mutable_rollout()));
  co_return co_await put_channel(context, "/v1/channel", request);
}

ChannelAnswer offer_index(Context& context, std::string path, schema::ChannelRequest& request) {
  STEPPE_CO_TRY(*request.mutable_signed_index(), read_input_file(path, Bytes::kib(256), Input::kBytes));
  if (request.signed_index().empty()) co_return Error(Code::kInvalid, path + " is empty");
  co_return co_await put_channel(context, "/v1/channel/check", request);
}

// Leaves the accepted index in the request.
ChannelAnswer offer_folder(Context& context, const std::string& folder, schema::ChannelRequest& request) {
  const bool has_keys = io::kind_of_path(folder + "/index.v2") == io::PathKind::kFile;
  return offer_index(context, folder + (has_keys ? "/index.v2" : "/index"), request);
}

// The servers judge the index first, and say which files they need.
ChannelAnswer channel_import(Context& context, const Flags& flags) {
  if (flags.words().empty()) co_return Error(Code::kInvalid, "name the folder that holds the file `index`");
  const std::string& folder = flags.words()[0];

  schema::ChannelRequest request;
  STEPPE_CO_TRY(const schema::ChannelReply first, co_await offer_folder(context, folder, request));

  for (const schema::ChannelFile& wanted : first.missing()) {
    const std::string path = std::format("{}/files/{}", folder, wanted.sha256());
    STEPPE_CO_TRY(const LocalFile file, open_local(path));
    if (file.digest != wanted.sha256())
      co_return Error(Code::kCorrupt, path + " is truncated or altered: copy it again");
    STEPPE_CO_TRY_VOID(co_await upload_file(context, "/v1/image/upload/", file));
  }

  for (const schema::ChannelImage& image : first.channel().index().images()) {
    if (image.files().empty() ||
        !std::ranges::contains(first.missing(), image.files(0).sha256(), &schema::ChannelFile::sha256))
      continue;
    STEPPE_CO_TRY_VOID(co_await context.request("PUT", "/v1/image/" + image.files(0).sha256(), {}));
  }
  co_return co_await put_channel(context, "/v1/channel/check", request);
}

io::Task<int> show_channel(Context& context, const Flags& flags, ChannelAnswer (*ask)(Context&, const Flags&),
                           size_t most) {
  if (flags.words().size() > most)
    co_return misused(context, most == 0 ? kNoArguments : "This command takes one argument, after its options");

  const Result<schema::ChannelReply> reply = co_await ask(context, flags);
  if (!reply.ok()) co_return fail(context, "in " + context.command(), reply.error());
  if (flags.on("json")) co_return print_json(context, *reply);

  if (reply->has_channel()) print_channel(context, *reply);
  else context.ui().line("This cluster follows no channel");
  co_return 0;
}

template <auto ask, size_t most_words = 0>
io::Task<int> channel_command(Context& context, const Flags& flags) {
  return show_channel(context, flags, ask, most_words);
}

}  // namespace

std::vector<Command> channel_commands() {
  const Spec json{"json", kSwitch, "print JSON"};
  std::vector<Spec> of_follow{{"key", kText, "file with the certificate that the channel is signed with"},
                              {"policy", kText, "announce (default), or rollout"},
                              {"interval", kText, "between checks, 1h by default"}};
  for (const Spec& flag : rollout_flags()) {
    if (flag.name != "image" && flag.name != "downgrade") of_follow.push_back(flag);
  }

  return {
      {"channel", "", "follow a source of signed images"},
      {"channel follow", "[url]", "set the channel and its policy; without a URL it is only imported", of_follow,
       channel_command<channel_follow, 1>},
      {"channel status",
       "",
       "show its newest version, the fixes in it, and any problem",
       {json},
       channel_command<channel_status>},
      {"channel check", "", "read its index now", {json}, channel_command<channel_check>},
      {"channel import",
       "<folder>",
       "take its index and images from a copy of its folder",
       {json},
       channel_command<channel_import, 1>},
      {"channel leave", "", "stop following it, and forget its last index", {}, channel_command<channel_leave>},
  };
}

}  // namespace steppe::cli
