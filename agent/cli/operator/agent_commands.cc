// What the agent says of itself, and its HTTP API as it is.
#include <sys/stat.h>
#include <unistd.h>

#include <format>

#include "agent/cli/core/input_file.h"
#include "agent/cli/core/show.h"
#include "agent/cli/core/terminal.h"
#include "agent/cli/operator/commands.h"
#include "init/base/text.h"

namespace steppe::cli {

io::Task<int> agent_info(Context& context, const Flags& flags) {
  if (!flags.words().empty()) co_return misused(context, kNoArguments);
  constexpr const char *kPath = "/v1/agent/self", *kDoing = "querying agent info";
  if (flags.on("json")) co_return co_await print_api(context, kDoing, kPath, {}, "AgentSelf");
  const Result<gotemplate::Value> info = co_await get_data(context, kPath, {}, "AgentSelf");
  if (!info.ok()) co_return fail(context, kDoing, info.error());
  for (const auto& [group, values] : map_in(*info, "stats")) {
    context.ui().line(group);
    for (const auto& [name, value] : map_in(field(*info, "stats"), group))
      context.ui().line(std::format("  {} = {}", name, value.text() == nullptr ? data_json(value) : *value.text()));
  }
  co_return 0;
}

io::Task<int> operator_metrics(Context& context, const Flags& flags) {
  if (!flags.words().empty()) co_return misused(context, kNoArguments);
  http::Query query;
  if (flags.given("format")) query.add("format", flags.text("format"));
  if (flags.on("pretty")) query.add("pretty", "1");
  if (flags.on("json"))
    co_return co_await print_api(context, "querying metrics", "/v1/metrics", std::move(query), "MetricsSummary");
  const Result<std::string> body = co_await context.get("/v1/metrics", std::move(query));
  if (!body.ok()) co_return fail(context, "getting metrics", body.error());
  context.ui().line(*body);
  co_return 0;
}

namespace {

struct ApiCall {
  std::string method, path;
  http::Query query;
  std::string body;
};

constexpr Bytes kLongestBody = Bytes::mib(256);

// What is piped to a command that sends something.
Result<std::string> piped_input() {
  struct stat of{};
  const bool piped = fstat(STDIN_FILENO, &of) == 0 && (S_ISFIFO(of.st_mode) || S_ISREG(of.st_mode));
  return piped ? read_input_file("-", kLongestBody, Input::kBytes) : Result<std::string>("");
}

Result<ApiCall> call_of(const Flags& flags) {
  ApiCall call{.method = flags.text("X", "GET"), .path = flags.words()[0], .query = {}, .body = flags.text("d")};
  if (!call.path.starts_with("/")) call.path = "/" + call.path;
  if (const size_t mark = call.path.find('?'); mark != std::string::npos) {
    STEPPE_TRY(call.query, http::Query::parse(std::string_view(call.path).substr(mark + 1)));
    call.path.resize(mark);
  }
  if (flags.given("filter")) call.query.add("filter", flags.text("filter"));
  const bool sends = call.method == "POST" || call.method == "PUT";
  if (sends && !flags.given("d")) {
    STEPPE_TRY(call.body, piped_input());
  }
  return call;
}

// As a command of curl's. A token of the environment is named, never shown.
std::string as_curl(Context& context, const Flags& flags, ApiCall call) {
  std::vector<std::string> parts{"curl"};
  if (flags.on("verbose")) parts.emplace_back("--verbose");
  if (call.method != "GET") parts.push_back("-X " + call.method);
  if (!call.body.empty()) parts.emplace_back("--data-binary @-");
  for (const auto& [flag, option] : {std::pair{"ca-cert", "--cacert"},
                                     {"ca-path", "--capath"},
                                     {"client-cert", "--cert"},
                                     {"client-key", "--key"}}) {
    if (flags.given(flag)) parts.push_back(std::format("{} \"{}\"", option, flags.text(flag)));
  }
  if (flags.on("tls-skip-verify") || flags.on("insecure")) parts.emplace_back("--insecure");
  for (const std::string& header : flags.list("H")) parts.push_back(std::format("-H '{}'", header));
  if (flags.given("token")) parts.push_back(std::format("-H 'X-Nomad-Token: {}'", flags.text("token")));
  else if (!context.options().token.empty()) parts.emplace_back("-H \"X-Nomad-Token: ${NOMAD_TOKEN}\"");
  if (!context.options().region.empty()) call.query.add("region", context.options().region);
  if (!context.options().space.empty() && !call.query.has("namespace"))
    call.query.add("namespace", context.options().space);
  const std::string query = call.query.text();
  parts.push_back(context.options().address + call.path + (query.empty() ? "" : "?" + query));
  return join(parts, " \\\n  ");
}

}  // namespace

io::Task<int> operator_api(Context& context, const Flags& flags) {
  if (flags.words().empty()) co_return misused(context, "A path or URL is required");
  if (flags.words().size() > 1) {
    co_return misused(context, std::format("operator api accepts exactly 1 argument, but {} arguments were found",
                                           flags.words().size()));
  }
  Result<ApiCall> call = call_of(flags);
  if (!call.ok()) co_return fail(context, "making request", call.error());
  if (flags.on("dryrun")) {
    context.ui().line(as_curl(context, flags, *call));
    co_return 0;
  }
  for (const std::string& header : flags.list("H")) {
    const size_t colon = header.find(':');
    if (colon == std::string::npos) co_return usage(context, "-H: expected NAME: VALUE");
    context.add_header(header.substr(0, colon), std::string(trim(std::string_view(header).substr(colon + 1))));
  }
  const bool verbose = flags.on("verbose");
  if (verbose) {
    context.ui().warn(std::format("> {} {} HTTP/1.1", call->method, call->path));
    context.ui().warn(">\n* Sending request and receiving response...");
  }
  const Result<http::Response> response =
      co_await context.exchange(call->method, call->path, std::move(call->query), std::move(call->body));
  if (!response.ok()) co_return fail(context, "performing request", response.error());
  if (verbose) {
    context.ui().warn(std::format("< HTTP/1.1 {} {}", response->status, http::reason_phrase(response->status)));
    for (const auto& [name, value] : response->headers) {
      // How the body was carried is no part of the answer.
      if (name != "Content-Length" && name != "Connection") context.ui().warn(std::format("< {}: {}", name, value));
    }
  }
  context.ui().document(response->body);  // whatever the status says: it is for whoever reads the body
  co_return 0;
}

}  // namespace steppe::cli
