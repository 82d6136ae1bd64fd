#include "agent/cli/core/context.h"

#include <google/protobuf/descriptor.h>
#include <google/protobuf/message.h>

#include <algorithm>
#include <array>
#include <format>
#include <functional>
#include <numeric>

#include "agent/cli/core/agent_choice.h"
#include "agent/http/command_link/agent_link.h"
#include "agent/cli/core/agent_route.h"
#include "agent/cli/core/input_file.h"
#include "agent/cli/core/saved_contexts.h"
#include "agent/cli/core/tls_settings.h"
#include "agent/http/read_batch.h"
#include "agent/lib/url/url.h"
#include "agent/schema/answer.h"
#include "agent/schema/rpc.pb.h"
#include "init/base/saved_text.h"
#include "init/base/text.h"
#include "init/io/wait.h"

namespace steppe::cli {

namespace {

using google::protobuf::FieldDescriptor;
using google::protobuf::Message;

// Puts element order[i] of a list at place i.
void rearrange(Message* into, const FieldDescriptor* field, const std::vector<int>& order) {
  for (int i = 0; i < static_cast<int>(order.size()); ++i) {
    int from = order[static_cast<size_t>(i)];
    while (from < i) from = order[static_cast<size_t>(from)];  // it was swapped away
    if (from != i) into->GetReflection()->SwapElements(into, field, i, from);
  }
}

void order_list(Message* into, const FieldDescriptor* field) {
  constexpr std::string_view kNewestFirst[] = {"AllocListStub", "Allocation", "Evaluation", "Deployment", "NodeListStub"};
  const google::protobuf::Reflection* reflection = into->GetReflection();
  const google::protobuf::Descriptor* type = field->message_type();
  const bool by_id = type->name() == "JobListStub";
  if (!by_id && !std::ranges::contains(kNewestFirst, type->name())) return;
  const FieldDescriptor* key = type->FindFieldByName(by_id ? "id" : "create_index");
  std::vector<int> order(static_cast<size_t>(reflection->FieldSize(*into, field)));
  std::iota(order.begin(), order.end(), 0);
  const auto element = [&](int i) -> const Message& { return reflection->GetRepeatedMessage(*into, field, i); };
  if (by_id) std::ranges::stable_sort(order, {}, [&](int i) { return element(i).GetReflection()->GetString(element(i), key); });
  else std::ranges::stable_sort(order, std::greater(), [&](int i) { return element(i).GetReflection()->GetUInt64(element(i), key); });
  rearrange(into, field, order);
}

// Servers list by id or by age. People read what is newest first, and jobs by their names, as from Nomad's commands.
void order_lists(Message* into) {
  for (int i = 0; i < into->GetDescriptor()->field_count(); ++i) {
    const FieldDescriptor* field = into->GetDescriptor()->field(i);
    if (field->is_repeated() && !field->is_map() && field->message_type() != nullptr) order_list(into, field);
  }
}

// Longer than the longest blocking query, which is five minutes and a sixteenth.
constexpr Duration kCallTimeout = std::chrono::minutes(6);
constexpr Duration kElectionPatience = std::chrono::seconds(30), kElectionRetry = std::chrono::milliseconds(500);
constexpr int kMaxConsentRounds = 4;
constexpr Bytes kMaxAnswer = Bytes::mib(256);

bool is_read(const http::Request& request) {
  const bool is_plan = request.path == "/v1/folder/plan" || (request.path.starts_with("/v1/job/") && request.path.ends_with("/plan"));
  return request.method == "GET" || request.path == http::kBatchPath || is_plan;
}

// Commands and routes that examine a cluster without a leader answer at once.
bool waits_for_leader(std::string_view command, const http::Request& request) {
  if (!is_read(request) || command == "operator debug" || command == "operator api") return false;
  return !request.path.starts_with("/v1/status/") && !request.path.starts_with("/v1/agent/");
}

// The API has no code for it. The second text is that of a read which was passed on to a leader that then fell silent.
bool lacks_leader(const Result<http::Response>& response) {
  if (!response.ok() || response->status != 500) return false;
  return response->body.contains("No cluster leader") || response->body.contains("the connection ended");
}

}  // namespace

Result<> read_answer(std::string_view json, google::protobuf::Message* into) {
  schema::ReadOptions options;
  options.max_bytes = size_t{256} << 20;
  return schema::read_answer(json, into, options).wrap("answer of the agent");
}

Error refusal(const http::Response& response) {
  const std::string_view why = trim(response.body);
  // Nomad's API has 500 for "No cluster leader". A proxy answers 502 to 504 while its agent is away.
  const bool for_now = std::ranges::contains(std::array{429, 500, 502, 503, 504}, response.status);
  return {response.status == 404 ? Code::kNotFound : for_now ? Code::kUnavailable : Code::kInvalid,
          std::format("Unexpected response code: {}{}", response.status, why.empty() ? "" : std::format(" ({})", why))};
}

std::string setting(const Environment& environment, std::string_view name) {
  for (const char* prefix : {"STEPPE_", "NOMAD_"}) {
    const auto found = environment.find(std::string(prefix).append(name));
    if (found != environment.end() && !found->second.empty()) return found->second;
  }
  return "";
}

Context::Context(io::Loop& loop, io::Network& network, Rng& rng, Ui& ui, Environment environment)
    : loop_(loop),
      network_(network),
      rng_(rng),
      ui_(ui),
      environment_(std::move(environment)),
      link_(std::make_unique<AgentLink>(loop, network, std::bind_front(&Context::send_reads, this))) {}

Context::~Context() = default;

Result<> Context::configure(const Flags& flags) {
  const std::string address = setting(environment_, "ADDR");
  // The commands that manage contexts must work when the selected one is missing.
  schema::SavedContext saved;
  if (!command_.starts_with("context ")) {
    STEPPE_TRY(saved, context_for(environment_, flags.text("address", address)));
  }
  const std::string otherwise = saved.address().empty() ? "http://127.0.0.1:4646" : saved.address();
  options_.address = flags.text("address", address.empty() ? otherwise : address);
  options_.region = flags.text("region", setting(environment_, "REGION"));
  options_.space = flags.text("namespace", setting(environment_, "NAMESPACE"));
  options_.token = flags.text("token", setting(environment_, "TOKEN"));
  if (options_.token.empty() && !flags.given("token")) options_.token = saved.token();
  options_.token = bare_token(options_.token);
  STEPPE_TRY_VOID(read_address(flags));

  if (!tls_.authority.empty()) return {};
  tls_.authority = saved.authority();
  const bool named = !flags.text("tls-server-name", setting(environment_, "TLS_SERVER_NAME")).empty();
  if (!named && !saved.server_name().empty()) tls_.server_name = saved.server_name();
  const bool all_saved = !named && !flags.given("address") && address.empty() && tls_.certificate.empty();
  may_choose_agent_ = all_saved && !saved.authority().empty() && tls_.verify == tls::Verify::kYes;
  return {};
}

// http[s]://HOST[:PORT], where an address without a port means the protocol's own, as for every program that reads NOMAD_ADDR.
Result<> Context::read_address(const Flags& flags) {
  const std::string& address = options_.address;
  link_->connections.close();
  if (address.starts_with("unix://")) {
    STEPPE_TRY(io::Address socket, io::Address::parse(address));
    target_ = http::Target{{std::move(socket)}, "localhost"};
    return {};
  }
  const Result<Url> url = Url::parse(address);
  if (!url.ok() || !url->authorization.empty())
    return Error(Code::kInvalid, std::format("address \"{}\": expected http://HOST:PORT, https://HOST:PORT or unix:///PATH", address));
  const bool secure = url->scheme == "https";
  host_ = url->host;
  if (secure) {
    STEPPE_TRY(tls_, tls_settings(flags, environment_));
    if (tls_.server_name.empty()) tls_.server_name = host_;
  }
  if (host_ == "localhost") host_ = "127.0.0.1";
  port_ = url->port;
  target_ = http::Target{{}, url->authority};
  if (secure) {
    target_.secure = [this](std::unique_ptr<io::Stream> stream, io::Deadline deadline) {
      return tls::start_tls(std::move(stream), host_, tls_, std::move(deadline));
    };
  }
  return {};
}

io::Task<Result<>> Context::use_answering_agent() {
  STEPPE_CO_TRY(schema::SavedContext saved, context_for(environment_, ""));
  std::unique_ptr<io::Stream> connection;
  const AgentChoice choice = co_await choose_agent(*this, saved, Reach::kFromHere, {&link_->network, &connection});
  // The context's own address may have been corrected meanwhile.
  STEPPE_CO_TRY(saved, context_for(environment_, ""));
  const std::string silent = has_chosen_agent_ ? options_.address : saved.address();
  silent_agent_ = choice.address == saved.address() ? "" : saved.address();
  if (choice.address != silent && !silent_agent_.empty())
    ui_.warn(std::format("The agent at {} does not answer, so the server at {} is asked.", silent, choice.address));

  options_.address = choice.address;
  STEPPE_CO_TRY_VOID(read_address({}));
  tls_.authority = saved.authority();
  if (!choice.server_name.empty()) tls_.server_name = choice.server_name;
  has_chosen_agent_ = true;
  if (connection != nullptr) link_->connections.add(std::move(connection));
  co_return Result<>();
}

io::Task<std::string> Context::public_address() {
  const Result<schema::SavedContext> saved = context_for(environment_, "");
  if (!may_choose_agent_ || !saved.ok()) co_return options_.address;
  co_return (co_await choose_agent(*this, *saved, Reach::kFromAnywhere)).address;
}

// Names are looked up once, and only by commands that ask an agent.
io::Task<Result<http::Target>> Context::target(const http::Request& request) {
  STEPPE_CO_TRY_VOID(check_token(options_.token));
  if (std::exchange(may_choose_agent_, false)) STEPPE_CO_TRY_VOID(co_await use_answering_agent());
  if (!silent_agent_.empty() && concerns_one_agent(request.path, request.query)) {
    co_return Error(Code::kUnavailable, std::format("only the agent at {} can answer this: start it, or name another by -address", silent_agent_));
  }

  if (target_.addresses.empty() && !target_.connect) {
    STEPPE_CO_TRY_VOID(route_to_agent(*this, link_->network, {host_, port_}, target_).wrap(std::format("agent at {}", options_.address)));
  }
  co_return target_;
}

http::Request Context::make_request(std::string method, std::string path, http::Query query, std::string body) const {
  if (!options_.region.empty() && !query.has("region")) query.add("region", options_.region);
  if (!options_.space.empty() && !query.has("namespace")) query.add("namespace", options_.space);
  if (!machine_.empty() && path.starts_with("/v1/machine/")) path.replace(0, 3, "/v1/node/" + machine_);
  last_request_ = {method, path, query.value("namespace")};
  http::Request request;
  request.method = std::move(method);
  request.path = std::move(path);
  request.query = std::move(query);
  request.body = std::move(body);
  request.headers = headers_;
  if (!options_.token.empty() && http::find_header(headers_, "X-Nomad-Token") == nullptr) request.headers.emplace_back("X-Nomad-Token", options_.token);
  return request;
}

io::Task<Result<http::Response>> Context::exchange(std::string method, std::string path, http::Query query, std::string body) {
  http::Request request = make_request(std::move(method), std::move(path), std::move(query), std::move(body));
  if (request.method == "GET" || command_ == "operator api") co_return co_await send(std::move(request));

  request.headers.emplace_back("Accept", "application/json");
  for (int round = 0;; ++round) {
    STEPPE_CO_TRY(http::Response response, co_await send(request));
    const schema::Harms harms = harms_of_refusal(response);
    if (harms.empty()) co_return response;
    if (round == kMaxConsentRounds) co_return Error(Code::kUnavailable, "the harms of this change keep changing: try again");

    STEPPE_CO_TRY_VOID(co_await agree_to(*this, harms));
    for (std::string& name : names_for_request(harms)) request.query.add("accept", std::move(name));
  }
}

io::Task<Result<http::Response>> Context::send_once(const http::Request& given, std::stop_token stop) {
  http::Request request = given;
  for (bool is_first = true;; is_first = false) {
    STEPPE_CO_TRY(http::Target target, co_await this->target(request));
    http::Client client(loop_, link_->network, rng_, std::move(target), {.body = kMaxAnswer});
    // A new connection takes a round trip for each doubling of its window, so a distant answer should be small.
    const bool is_near = host_.empty() || host_ == "127.0.0.1";
    const bool decodes = !is_near && command_ != "operator api";
    if (decodes && http::find_header(request.headers, "Accept-Encoding") == nullptr) request.headers.emplace_back("Accept-Encoding", "gzip");

    const std::string address = options_.address;
    bool was_sent = false;
    Result<http::Response> response =
        co_await link_->connections.call(client, request, io::Deadline::in(loop_, kCallTimeout, stop), was_sent);
    if (response.ok() && decodes) STEPPE_CO_TRY_VOID(decode_body(*response, kMaxAnswer));
    if (response.ok() || stop.stop_requested()) co_return response;

    // The next request may find another server. A write that may have arrived is not repeated.
    if (has_chosen_agent_ && address == options_.address) may_choose_agent_ = true;
    if (!has_chosen_agent_ || !is_first || (was_sent && !is_read(request)))
      co_return std::move(response).wrap(std::format("agent at {}", address)).error();
  }
}

io::Task<Result<http::Response>> Context::send(http::Request request) {
  if (!is_read(request)) link_->read_ahead.clear();
  Result<http::Response> response = co_await (request.method == "GET" ? send_read(request) : send_once(request, {}));

  const bool may_wait = waits_for_leader(command_, request);
  if (may_wait && lacks_leader(response)) ui_.warn("Waiting for the servers to elect a leader.");
  const MonoTime patience = loop_.now() + kElectionPatience;
  while (may_wait && lacks_leader(response) && loop_.now() < patience) {
    STEPPE_CO_TRY_VOID(co_await io::sleep_for(loop_, kElectionRetry, {}));
    response = co_await send_once(request, {});
  }
  if (response.ok() && request.method == "GET") link_->note(request, *response);

  const bool unknown = !response.ok() && response.error().code() == Code::kDenied && response.error().message().ends_with("self-signed certificate");
  if (unknown) {
    co_return Error(Code::kDenied, std::format("{}; a machine that waits for its configuration is told one by `{} machine configure {} FILE`",
                                               response.error().message(), program_, host_));
  }
  co_return response;
}

io::Task<Result<http::Response>> Context::request(std::string method, std::string path, http::Query query, std::string body) {
  STEPPE_CO_TRY(http::Response response, co_await exchange(std::move(method), std::move(path), std::move(query), std::move(body)));
  if (response.status / 100 != 2) co_return refusal(response);
  const std::string* next = http::find_header(response.headers, "X-Nomad-NextToken");
  next_token_ = next == nullptr ? "" : *next;
  co_return response;
}

io::Task<Result<std::string>> Context::get(std::string path, http::Query query) {
  STEPPE_CO_TRY(http::Response response, co_await request("GET", std::move(path), std::move(query)));
  co_return std::move(response.body);
}

io::Task<Result<>> Context::get_into(std::string path, http::Query query, google::protobuf::Message* into, std::string list_key) {
  STEPPE_CO_TRY(std::string body, co_await get(std::move(path), std::move(query)));
  if (!list_key.empty()) body = std::format("{{\"{}\":{}}}", list_key, body);
  STEPPE_CO_TRY_VOID(read_answer(body, into));
  if (!list_key.empty()) order_lists(into);
  co_return Result<>();
}

io::Task<Result<>> Context::put_into(std::string path, http::Query query, const google::protobuf::Message& body, google::protobuf::Message* into) {
  schema::WriteOptions style;
  style.redact = false;  // the server needs what the user wrote
  STEPPE_CO_TRY(http::Response response, co_await request("PUT", std::move(path), std::move(query), schema::write_json(body, style)));
  if (into == nullptr || response.body.empty()) co_return Result<>();
  co_return read_answer(response.body, into);
}

io::Task<Result<http::Headers>> Context::download(std::string path, http::Query query, http::BodySink sink, io::Deadline deadline) {
  http::Request request = make_request("GET", std::move(path), std::move(query), "");
  STEPPE_CO_TRY(http::Target target, co_await this->target(request));
  co_await link_->lend_connection(target);
  http::Client client(loop_, link_->network, rng_, std::move(target), {.body = Bytes{UINT64_MAX}});
  Result<http::Response> response = co_await client.stream(std::move(request), std::move(sink), deadline);
  if (!response.ok() && response.error().sys_errno() == ETIMEDOUT) co_return std::move(response).wrap(std::format("agent at {}", options_.address)).error();
  if (!response.ok()) co_return response.error();
  if (response->status != 200) co_return refusal(*response);
  co_return std::move(response->headers);
}

io::Task<Result<>> Context::stream(std::string path, http::Query query, http::BodySink sink, io::Deadline deadline) {
  STEPPE_CO_TRY_VOID(co_await download(std::move(path), std::move(query), std::move(sink), std::move(deadline)));
  co_return Result<>();
}

io::Task<Result<>> Context::upload(std::string path, uint64_t size, http::BodySource source, io::Deadline deadline, http::Query query) {
  http::Request request = make_request("PUT", std::move(path), std::move(query), "");
  STEPPE_CO_TRY(http::Target target, co_await this->target(request));
  co_await link_->lend_connection(target);
  http::Client client(loop_, link_->network, rng_, std::move(target));
  STEPPE_CO_TRY(http::Response response, co_await client.upload(std::move(request), size, std::move(source), deadline));
  if (response.status != 200) co_return refusal(response);
  co_return Result<>();
}

io::Task<Result<std::unique_ptr<http::WebSocket>>> Context::websocket(std::string path, http::Query query) {
  http::Request request = make_request("GET", std::move(path), std::move(query), "");
  STEPPE_CO_TRY(http::Target target, co_await this->target(request));
  co_await link_->lend_connection(target);
  http::Client client(loop_, link_->network, rng_, std::move(target));
  const io::Deadline deadline = io::Deadline::in(loop_, std::chrono::seconds(30));
  co_return co_await client.websocket(std::move(request), deadline);
}

}  // namespace steppe::cli
