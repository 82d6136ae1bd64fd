// What lets nodes into a cluster, and what opens its secrets.
#include <unistd.h>

#include <format>
#include <span>

#include "agent/cli/core/input_file.h"
#include "agent/cli/operator/commands.h"
#include "agent/cluster/server_files/server_files.h"
#include "agent/schema/codec.h"
#include "agent/schema/keyring.pb.h"
#include "init/base/bytes.h"
#include "init/base/text.h"

namespace steppe::cli {

io::Task<int> node_intro_create(Context& context, const Flags& flags) {
  if (!flags.words().empty()) co_return misused(context, "This command takes no arguments");
  schema::ClientIntroductionRequest request;
  request.set_node_name(flags.text("node-name"));
  request.set_node_pool(flags.text("node-pool"));
  if (flags.given("ttl")) {
    const Result<Duration> ttl = parse_duration(flags.text("ttl"));
    if (!ttl.ok()) co_return fail(context, "parsing TTL", ttl.error());
    request.set_ttl(ttl->count());
  }
  const Result<http::Response> done =
      co_await context.request("PUT", "/v1/acl/identity/client-introduction-token", {}, schema::write_json(request));
  if (!done.ok()) co_return fail(context, "generating introduction token", done.error());
  if (flags.on("json") || flags.given("t")) co_return print_data(context, done->body, "");
  schema::ClientIntroductionReply reply;
  const Result<> read = schema::read_json(done->body, &reply);
  if (!read.ok()) co_return fail(context, "reading the answer", read.error());
  context.ui().line(std::format("Successfully generated client introduction token:\n\n{}", reply.jwt()));
  co_return 0;
}

io::Task<int> root_keyring_recovery_key(Context& context, const Flags& flags) {
  if (flags.words().size() != 1)
    co_return misused(context, "This command takes one argument: the data_dir of a server's agent");
  if (context.server_files() == nullptr) co_return usage(context, "this program reads no servers' files");
  const auto keys = co_await context.server_files()->recovery_keys(flags.words()[0]);
  if (!keys.ok()) co_return fail(context, "reading the server's data", keys.error());
  if (keys->empty())
    co_return usage(context, "no recovery key is there: it is no server's, or its cluster has not run yet");
  for (const std::string& key : *keys) context.ui().line(key);
  co_return 0;
}

io::Task<int> root_keyring_recover(Context& context, const Flags& flags) {
  if (!flags.words().empty())
    co_return misused(context, "This command takes no arguments: the key comes on the standard input");
  const Result<std::string> text = read_input_file("-", Bytes::kib(64), Input::kText);
  if (!text.ok()) co_return fail(context, "reading the standard input", text.error());
  const Result<std::vector<Secret>> keys = server_files::parse_recovery_keys(*text);
  if (!keys.ok()) co_return usage(context, "in the standard input, " + std::string(keys.error().message()));

  size_t given = 0;
  std::string refusal;
  for (const Secret& secret : *keys) {
    const std::string key = base64(as_bytes(secret.reveal()));
    const Result<http::Response> done =
        co_await context.request("PUT", "/v1/operator/keyring/recover", {}, std::format(R"({{"Key":"{}"}})", key));
    if (done.ok()) ++given;
    else refusal = done.error().message();
  }
  // Of several keys the cluster needs some.
  if (given == 0) co_return usage(context, refusal.empty() ? "the standard input has no key" : refusal);
  context.ui().line("The servers have the key: variables and other encrypted data are readable again");
  context.ui().warn(
      "Snapshots from now on need this cluster's own key: keep all that `operator root keyring recovery-key DATA_DIR` "
      "prints on one of its servers.");
  co_return 0;
}

}  // namespace steppe::cli
