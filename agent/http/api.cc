#include "agent/http/api.h"

#include <google/protobuf/descriptor.h>
#include <google/protobuf/message.h>

#include <algorithm>
#include <format>

#include "agent/http/read_batch.h"
#include "agent/lib/url/percent_encoding.h"
#include "agent/schema/codec.h"
#include "agent/schema/agent.pb.h"
#include "agent/schema/nodes.pb.h"
#include "agent/schema/rpc.pb.h"
#include "agent/schema/value.pb.h"
#include "init/base/assert.h"
#include "init/base/text.h"
#include "init/json/reader.h"

namespace steppe::http {

namespace pb = google::protobuf;
using endpoint::Failure;
using endpoint::Outcome;
using endpoint::ResponseShape;

namespace {

constexpr size_t kCompressAbove = 1 << 10;
constexpr size_t kEncodeOnLoop = 16 << 10;  // bytes of a reply as protobuf
constexpr size_t kDecodeOnLoop = 32 << 10;  // bytes of a request as JSON
constexpr Duration kLongestWait = std::chrono::minutes(5);  // the servers', and what a query gets that names none

// Lists of errors end in empty lines, which a body has no use for.
Response to_response(const Failure& failure) {
  std::string_view text = failure.message();
  while (text.ends_with('\n')) text.remove_suffix(1);
  return Response::text(failure.http_status(), std::string(text));
}

// A client that asks for JSON gets a refusal's harms as data. Nomad's clients do not ask, and print the text.
Response to_response(const Failure& failure, const Request& request) {
  const std::string* accepted = find_header(request.headers, "Accept");
  schema::HarmRefusal refusal;
  const bool wants_data = accepted != nullptr && accepted->contains("application/json");
  if (!wants_data || failure.harms().empty() || !refusal.ParseFromString(failure.harms())) return to_response(failure);
  return {failure.http_status(), {{"Content-Type", "application/json"}}, schema::write_json(refusal)};
}

Secret token_of(const Request& request) {
  if (const std::string* token = find_header(request.headers, "X-Nomad-Token")) return Secret(std::string(trim(*token)));
  if (const std::string* authorization = find_header(request.headers, "Authorization")) {
    static constexpr std::string_view kBearer = "bearer ";
    if (authorization->size() > kBearer.size() && equals_ignoring_case(authorization->substr(0, kBearer.size()), kBearer)) {
      return Secret(std::string(trim(std::string_view(*authorization).substr(kBearer.size()))));
    }
  }
  return Secret();
}

// The headers that tell how fresh an answer is.
void add_meta(const pb::Message& reply, Headers& headers) {
  const pb::FieldDescriptor* field = reply.GetDescriptor()->FindFieldByName("meta");
  if (field == nullptr || field->message_type() == nullptr) return;
  const pb::Message& meta = reply.GetReflection()->GetMessage(reply, field);
  uint64_t index = 0;
  int64_t last_contact_ns = 0;
  bool known_leader = false;
  std::string next_token;
  if (const auto* query = dynamic_cast<const schema::QueryMeta*>(&meta)) {
    index = query->index(), last_contact_ns = query->last_contact_ns(), known_leader = query->known_leader(), next_token = query->next_token();
    headers.emplace_back("X-Nomad-KnownLeader", known_leader ? "true" : "false");
    headers.emplace_back("X-Nomad-LastContact", std::to_string(last_contact_ns / 1'000'000));
  } else if (const auto* write = dynamic_cast<const schema::WriteMeta*>(&meta)) {
    index = write->index();
  } else {
    return;
  }
  headers.emplace_back("X-Nomad-Index", std::to_string(index));
  if (!next_token.empty()) headers.emplace_back("X-Nomad-NextToken", next_token);
}

schema::WriteOptions write_options(const Request& request) {
  const std::string* pretty = request.query.find("pretty");
  return {.style = pretty != nullptr && *pretty != "0" ? json::Style::kPretty : json::Style::kCompact};
}

// kAgent: the reply's own body.
Response show_agent(const schema::AgentReply& reply, const Request& request) {
  Response response{reply.http_status() == 0 ? 200 : static_cast<int>(reply.http_status()), {{"Content-Type", reply.content_type()}}, reply.body()};
  const schema::WriteOptions options = write_options(request);
  schema::Value value;
  if (options.style == json::Style::kPretty && reply.content_type() == "application/json" && schema::read_json(reply.body(), &value).ok()) {
    response.body = schema::write_json(value, options) + "\n";
  }
  return response;
}

// kField: one field of the reply.
Response show_field(const endpoint::HttpRoute& route, const pb::Message& reply, const Request& request) {
  const pb::FieldDescriptor* field = reply.GetDescriptor()->FindFieldByName(std::string(route.field));
  STEPPE_ASSERT(field != nullptr);
  const bool singular_message = !field->is_repeated() && field->message_type() != nullptr;
  if (singular_message && !reply.GetReflection()->HasField(reply, field)) {
    if (!route.missing.empty()) return Response::text(404, std::string(route.missing));
    return Response::json("null");
  }
  std::string text = schema::write_field_json(reply, *field, write_options(request));
  if (request.query.has("pretty")) text.push_back('\n');
  return Response::json(std::move(text));
}

// A reply with an `http_status` says itself how it went: a conflict has a body like a success.
Response with_own_status(const pb::Message& reply, Response response) {
  const pb::FieldDescriptor* field = reply.GetDescriptor()->FindFieldByName("http_status");
  const auto status = field == nullptr ? 0 : static_cast<int>(reply.GetReflection()->GetInt64(reply, field));
  if (status == 204) return Response{status, {}, ""};
  if (status != 0) response.status = status;
  return response;
}

Response show_fixed(const endpoint::FixedAnswer& answer) {
  if (answer.body.empty()) return Response{answer.status, {}, ""};
  if (answer.status != 200) return Response::text(answer.status, std::string(answer.body));
  Response response = Response::json(std::string(answer.body));
  response.headers.emplace_back("X-Nomad-Index", "1");
  return response;
}

// Between agents a change of eligibility has a heartbeat's reply; the API shows what it shows of a drain.
schema::NodeDrainReply without_heartbeat(const schema::NodeUpdateReply& reply) {
  schema::NodeDrainReply shown;
  *shown.mutable_eval_ids() = reply.eval_ids();
  shown.set_eval_create_index(reply.eval_create_index());
  shown.set_node_modify_index(reply.node_modify_index());
  *shown.mutable_meta() = reply.meta();
  return shown;
}

Response show(const endpoint::HttpRoute& route, const pb::Message& reply, const Request& request) {
  const bool of_eligibility = route.method == endpoint::Method::kNodeUpdateEligibility;
  if (const auto* update = of_eligibility ? dynamic_cast<const schema::NodeUpdateReply*>(&reply) : nullptr)
    return show(route, without_heartbeat(*update), request);
  switch (route.shape) {
    case ResponseShape::kEmpty: return Response{200, {}, ""};
    case ResponseShape::kField: return with_own_status(reply, show_field(route, reply, request));
    case ResponseShape::kAgent: return show_agent(static_cast<const schema::AgentReply&>(reply), request);
    default: {
      // "missing" on a whole reply: its list is empty.
      if (!route.field.empty() && !route.missing.empty()) {
        const pb::FieldDescriptor* field = reply.GetDescriptor()->FindFieldByName(std::string(route.field));
        STEPPE_ASSERT(field != nullptr && field->is_repeated());
        if (reply.GetReflection()->FieldSize(reply, field) == 0) return Response::text(404, std::string(route.missing));
      }
      std::string text = schema::write_json(reply, write_options(request));
      if (request.query.has("pretty")) text.push_back('\n');
      return Response::json(std::move(text));
    }
  }
}

Coding coding_for(const Request& request) {
  const std::string* accept = find_header(request.headers, "Accept-Encoding");
  return accept != nullptr && accept->contains("gzip") ? Coding::kGzip : Coding::kIdentity;
}

void add_gzip_headers(Headers& headers) {
  headers.emplace_back("Content-Encoding", "gzip");
  headers.emplace_back("Vary", "Accept-Encoding");
}

std::shared_ptr<const SharedResponse> compressed(const Request& request, Response response) {
  if (response.body.size() >= kCompressAbove && coding_for(request) == Coding::kGzip) {
    response.body = gzip(response.body);
    add_gzip_headers(response.headers);
  }
  return std::make_shared<const SharedResponse>(SharedResponse::of(std::move(response)));
}

io::Task<void> send_batch(io::Loop& loop, Handler api, const Request& request, ResponseWriter& writer) {
  Response response = co_await answer_batch(loop, std::move(api), request, writer.stop());
  (void)co_await writer.send(compressed(request, std::move(response)));
}

// The options of a read of the cluster's state that waits for an index; null for any other request.
schema::QueryOptions* blocking_options(const Request& request, const endpoint::Row& row, pb::Message& message) {
  if (request.method != "GET" || !request.body.empty() || !request.query.has("index")) return nullptr;
  const bool of_state = row.place == endpoint::Place::kFresh || row.place == endpoint::Place::kLeader;
  if (row.kind != endpoint::Kind::kRead || !of_state) return nullptr;
  const pb::FieldDescriptor* field = message.GetDescriptor()->FindFieldByName("query");
  if (field == nullptr || field->message_type() != schema::QueryOptions::descriptor()) return nullptr;
  auto* options = static_cast<schema::QueryOptions*>(message.GetReflection()->MutableMessage(&message, field));
  return options->min_query_index() > 0 ? options : nullptr;
}

bool is_news(const SharedResponse& response, uint64_t after) {
  const std::string* index = find_header(response.headers, "X-Nomad-Index");
  return index == nullptr || parse_uint(*index).value_or(0) > after;
}

bool plain(const Request& request) { return request.query.value("plain") == "true"; }

}  // namespace

// One request on its way.
struct Api::Exchange {
  const Request& request;
  const endpoint::HttpRoute& route;
  std::unique_ptr<endpoint::Message> message;
  Secret token;
  std::stop_token stop;
  uint64_t after = 0;  // the index that a blocking query waits to see passed
  endpoint::Listing listing;
};

endpoint::CallContext Api::context(const Exchange& exchange, std::stop_token stop) const {
  return {.home = &loop_, .token = exchange.token, .peer = {.role = endpoint::CertificateRole::kServer, .address = exchange.request.remote}, .deadline = {.stop = std::move(stop)}};
}

// No coroutine: nothing of what routing needs is kept while a query waits.
io::Task<void> Api::handle(Request& request, ResponseWriter& writer) {
  if (request.path == kBatchPath) return send_batch(loop_, std::bind_front(&Api::handle, this), request, writer);

  Response response;
  Result<std::string> path = percent_decode(request.path);
  const auto verb = endpoint::parse_verb(request.method == "HEAD" ? "GET" : request.method);
  const endpoint::RouteMatch match = path.ok() ? endpoint::match_route(verb.value_or(endpoint::Verb::kGet), *path) : endpoint::RouteMatch{};
  if (!path.ok()) {
    response = Response::text(400, path.error().message());
  } else if (*path == "/") {
    response = Response{307, {{"Location", "/ui/"}}, ""};
  } else if (match.fixed != nullptr) {
    return send_fixed(*match.fixed, request, writer);
  } else if (match.enterprise) {
    response = Response::text(501, "Nomad Enterprise only endpoint");
  } else if (match.unserved) {
    response = Response::text(501, std::format("{} is not served by this agent", *path));
  } else if (match.wrong_verb || (match.route != nullptr && !verb)) {
    response = Response::text(405, "Invalid method");
  } else if (match.route == nullptr && path->starts_with("/ui")) {
    response = Response::text(404, "The web UI is turned off on this agent (ui { enabled }). Its HTTP API is below /v1/, for example /v1/jobs?pretty\n");
  } else if (match.route == nullptr) {
    response = Response{404, {}, ""};
  } else if (const std::string region = request.query.value("region"); !region.empty() && region != "global" && region != region_ && path->starts_with("/v1/machine")) {
    response = Response::text(500, "No path to region: a machine's verbs act on the machine that is asked");
  } else if (request.body.size() > kDecodeOnLoop && match.route->body != endpoint::RequestBody::kData) {
    return serve_large(match, request, writer);
  } else {
    auto message = build_request(match, request);
    if (message.ok()) {
      Exchange exchange{request, *match.route, std::move(*message), token_of(request), writer.stop()};
      return serve(std::make_unique<Exchange>(std::move(exchange)), writer);
    }
    response = to_response(message.error());
  }
  return send(request, compressed(request, std::move(response)), writer);
}

// A list that never changes lets a blocking query wait for all of its time.
io::Task<void> Api::send_fixed(const endpoint::FixedAnswer& answer, const Request& request, ResponseWriter& writer) {
  if (answer.status == 200 && parse_uint(request.query.value("index")).value_or(0) > 0) {
    const Duration wait = parse_duration(request.query.value("wait")).value_or(kLongestWait);
    static_cast<void>(co_await io::sleep_for(loop_, wait > Duration::zero() ? std::min(wait, kLongestWait) : kLongestWait, writer.stop()));
  }
  co_await send(request, compressed(request, show_fixed(answer)), writer);
}

io::Task<void> Api::send(const Request& request, std::shared_ptr<const SharedResponse> response,
                         ResponseWriter& writer) {
  logger_.debug("request complete", {{"method", request.method}, {"path", request.path}, {"status", response->status}});
  static_cast<void>(co_await writer.send(std::move(response)));
}

// The loop also carries consensus: it must not stand still while a large body is decoded.
io::Task<void> Api::serve_large(endpoint::RouteMatch match, Request& request, ResponseWriter& writer) {
  Result<io::Permits::Held> turn = co_await pool_turns_.take();
  auto work = [&] { return build_request(match, request); };
  auto message = co_await io::run_blocking(loop_, std::move(work));
  if (turn.ok()) turn->give_back();
  if (!message.ok()) co_return co_await send(request, compressed(request, to_response(message.error())), writer);
  Exchange exchange{request, *match.route, std::move(*message), token_of(request), writer.stop()};
  co_await serve(std::make_unique<Exchange>(std::move(exchange)), writer);
}

io::Task<void> Api::serve(std::unique_ptr<Exchange> exchange, ResponseWriter& writer) {
  const ResponseShape shape = exchange->route.shape;
  if (exchange->route.body == endpoint::RequestBody::kStream) co_return co_await answer_upload(*exchange, writer);
  if (shape == ResponseShape::kFrames || shape == ResponseShape::kBytes || shape == ResponseShape::kFile)
    co_return co_await answer_stream(*exchange, writer);
  if (shape == ResponseShape::kWebSocket) co_return co_await answer_websocket(*exchange, writer);
  Answer answered = co_await answer(*exchange);
  co_await send(exchange->request, std::move(answered.response), writer);
}

io::Task<Api::Answer> Api::answer(Exchange& exchange) {
  const Request& request = exchange.request;
  schema::QueryOptions* options = blocking_options(request, endpoint::row(exchange.route.method), *exchange.message);
  if (options == nullptr) return ask(exchange);
  exchange.after = options->min_query_index();
  Duration wait(options->max_query_time_ns());
  if (wait <= Duration::zero() || wait > kLongestWait) wait = kLongestWait;
  // Path and query are percent-encoded: they hold no space.
  std::string key = std::format("{}?{} {:d} {}", request.path, request.query.text(),
                                coding_for(request) == Coding::kGzip, exchange.token.reveal());
  const auto ask_for = [this, &exchange, options](Duration rest) {
    options->set_max_query_time_ns(rest.count());
    return ask(exchange);
  };
  return parked_.answer(std::move(key), io::Deadline::in(loop_, wait, exchange.stop), ask_for);
}

io::Task<Api::Answer> Api::ask(Exchange& exchange) {
  const auto call = [&] {
    endpoint::CallContext with = context(exchange, exchange.stop);
    const bool bare_list = exchange.route.shape == ResponseShape::kField && !exchange.request.query.has("pretty");
    if (bare_list) with.listing = &exchange.listing;
    return caller_.call(exchange.route.method, *exchange.message, std::move(with));
  };
  auto reply = co_await call();
  co_return co_await encode(exchange, reply);
}

io::Task<Api::Answer> Api::encode(Exchange& exchange, Outcome<std::unique_ptr<endpoint::Message>>& reply) {
  if (!reply.ok()) co_return Answer{compressed(exchange.request, to_response(reply.error(), exchange.request))};
  const auto whole = [&] {
    const std::unique_ptr<endpoint::Message> message = std::move(*reply);  // freeing a long one takes time, too
    Response response = show(exchange.route, *message, exchange.request);
    // Nomad's web UI would copy an index into the parsed job.
    if (exchange.route.method != endpoint::Method::kJobParse) add_meta(*message, response.headers);
    return compressed(exchange.request, std::move(response));
  };
  std::shared_ptr<const SharedResponse> response;
  if (!exchange.listing.runs.empty()) {
    // Its snapshot is not held for a slow reader.
    const endpoint::Listing listing = std::exchange(exchange.listing, {});
    const Coding coding = coding_for(exchange.request);
    SharedResponse list{.headers = Response::json("").headers};
    add_meta(**reply, list.headers);
    if (coding == Coding::kGzip) add_gzip_headers(list.headers);
    list.body = co_await lists_.encode(listing, coding);
    response = std::make_shared<const SharedResponse>(std::move(list));
  } else if ((*reply)->ByteSizeLong() > kEncodeOnLoop) {
    const Result<io::Permits::Held> turn = co_await pool_turns_.take();
    response = co_await io::run_blocking(loop_, whole);
  } else {
    response = whole();
  }
  co_return Answer{response, is_news(*response, exchange.after)};
}

io::Task<void> Api::answer_stream(Exchange& exchange, ResponseWriter& writer) {
  auto stream = co_await caller_.open(exchange.route.method, *exchange.message, context(exchange, exchange.stop));
  if (!stream.ok()) {
    static_cast<void>(co_await writer.send(to_response(stream.error())));
    co_return;
  }
  // The first piece decides between an error and a body.
  io::Deadline until{.stop = exchange.stop};
  auto piece = co_await (*stream)->receive(until);
  if (!piece.ok() || (*piece && (*piece)->error_code() != 0)) {
    Response response = piece.ok() ? Response::text(static_cast<int>((*piece)->error_code()), (*piece)->error()) : to_response(piece.error());
    static_cast<void>(co_await writer.send(std::move(response)));
    co_return;
  }
  const bool text = exchange.route.shape == ResponseShape::kBytes || plain(exchange.request);
  Headers headers{{"Content-Type", text ? "text/plain" : "application/json"}};
  if (exchange.route.shape == ResponseShape::kFile) headers = {{"Content-Type", "application/octet-stream"}};
  if (piece.ok() && *piece && !(*piece)->digest().empty()) headers.emplace_back("Digest", (*piece)->digest());
  if (!(co_await writer.start(200, std::move(headers))).ok()) co_return;
  while (piece.ok() && *piece) {
    if (!(co_await writer.write((*piece)->payload())).ok()) co_return;  // the reader went away
    piece = co_await (*stream)->receive(until);
  }
  // A failure in the middle leaves the body without its end: the client sees that it was cut. A stream that has no end of its
  // own ends in order with the agent.
  const bool endless = exchange.route.method == endpoint::Method::kEventStream || exchange.route.method == endpoint::Method::kAgentMonitor;
  if (piece.ok() || (endless && exchange.stop.stop_requested())) static_cast<void>(co_await writer.finish());
}

namespace {

// False when the body was cut: then nobody is told that it ended.
io::Task<bool> pass_body_on(ResponseWriter& writer, endpoint::Stream& stream, io::Deadline until) {
  while (true) {
    Result<std::string> body = co_await writer.read_body();
    if (!body.ok()) co_return false;
    if (body->empty()) break;
    auto piece = std::make_unique<schema::StreamReply>();
    piece->set_payload(*std::move(body));
    if (!(co_await stream.send(std::move(piece), until)).ok()) co_return true;  // it has ended, and says why
  }
  stream.finish();
  co_return true;
}

}  // namespace

Secret Api::token_in(const Request& request) { return token_of(request); }

bool Api::body_in_pieces(std::string_view method, std::string_view path) {
  // Asked of every request, and true of a few routes: their beginnings spare the others a search of the table.
  static const std::vector<std::string_view> kBeginnings = [] {
    std::vector<std::string_view> out;
    for (const endpoint::HttpRoute& route : endpoint::http_routes()) {
      if (route.body == endpoint::RequestBody::kStream) out.push_back(route.pattern.substr(0, route.pattern.find(':')));
    }
    return out;
  }();
  if (std::ranges::none_of(kBeginnings, [&](std::string_view beginning) { return path.starts_with(beginning); })) return false;
  const auto verb = endpoint::parse_verb(method);
  const endpoint::RouteMatch match = verb ? endpoint::match_route(*verb, path) : endpoint::RouteMatch{};
  return match.route != nullptr && match.route->body == endpoint::RequestBody::kStream;
}

// A method's limit is that of its request as protobuf. As indented JSON, with names and nulls, the same is several times longer.
Bytes Api::body_limit(std::string_view method, std::string_view path) {
  constexpr uint64_t kLongerAsJson = 4;
  constexpr Bytes kLeast = Bytes::mib(3);
  const auto verb = endpoint::parse_verb(method);
  const Result<std::string> decoded = percent_decode(path);
  const endpoint::RouteMatch match = verb && decoded.ok() ? endpoint::match_route(*verb, *decoded) : endpoint::RouteMatch{};
  if (match.route == nullptr) return kLeast;
  return {std::max(kLeast.count, endpoint::row(match.route->method).limits.body.count * kLongerAsJson)};
}

io::Task<void> Api::answer_upload(Exchange& exchange, ResponseWriter& writer) {
  auto stream = co_await caller_.open(exchange.route.method, *exchange.message, context(exchange, exchange.stop));
  Response response{200, {}, ""};
  if (!stream.ok()) {
    response = to_response(stream.error());
  } else if (io::Deadline until{.stop = exchange.stop}; co_await pass_body_on(writer, **stream, until)) {
    auto answer = co_await (*stream)->receive(until);
    if (!answer.ok()) response = to_response(answer.error());
  } else {
    response = Response::text(400, "the request was cut");
  }
  logger_.debug("upload complete", {{"path", exchange.request.path}, {"status", response.status}});
  static_cast<void>(co_await writer.send(std::move(response)));
}

namespace {

io::Task<void> pump_in(WebSocket& socket, endpoint::Stream& stream, std::stop_source& both) {
  while (true) {
    io::Deadline until{.stop = both.get_token()};
    auto message = co_await socket.receive(until);
    if (!message.ok() || message->closed) break;
    auto piece = std::make_unique<schema::StreamReply>();
    piece->set_payload(std::move(message->text));
    if (!(co_await stream.send(std::move(piece), until)).ok()) co_return;  // it has ended, and whoever reads it hears why
  }
  stream.finish();
  both.request_stop();
}

// {"version":1,"auth_token":"..."}
Result<std::string> handshake_token(std::string_view text) {
  json::Reader reader(text);
  if (reader.next() != json::Kind::kObject) return reader.error_here("expected an object");
  std::string token;
  int64_t version = 0;
  while (reader.next() == json::Kind::kKey) {
    const std::string key(reader.text());
    const json::Kind kind = reader.next();
    if (key == "auth_token" && kind == json::Kind::kString) token = reader.text();
    else if (key == "version" && kind == json::Kind::kNumber) version = reader.integer().value_or(0);
    else reader.skip();
  }
  if (reader.failed()) return reader.error();
  if (version != 1) return Error(Code::kInvalid, "unexpected version number, expected 1");
  return token;
}
}  // namespace

io::Task<void> Api::answer_websocket(Exchange& exchange, ResponseWriter& writer) {
  auto socket = co_await writer.upgrade();
  if (!socket.ok()) {
    static_cast<void>(co_await writer.send(Response::text(400, socket.error().message())));
    co_return;
  }
  const io::Deadline brief = io::Deadline::in(loop_, std::chrono::seconds(10), exchange.stop);
  if (exchange.request.query.value("ws_handshake") == "true") {
    auto first = co_await (*socket)->receive(brief);
    Result<std::string> token = first.ok() ? handshake_token(first->text) : Result<std::string>(first.error());
    if (!token.ok()) {
      static_cast<void>(co_await (*socket)->close(1008, "failed to decode handshake: " + token.error().message(), brief));
      co_return;
    }

    // A proxy can add a token only as a header.
    const bool has_header = find_header(exchange.request.headers, "X-Nomad-Token") != nullptr;
    if (!token->empty() || !has_header) exchange.token = Secret(*token);
  }
  auto stream = co_await caller_.open(exchange.route.method, *exchange.message, context(exchange, exchange.stop));
  std::stop_source both;
  const std::stop_callback relay(exchange.stop, [&both] { both.request_stop(); });
  std::optional<Failure> failure;
  if (!stream.ok()) {
    failure = stream.error();
  } else {
    io::Scope scope(loop_);
    scope.spawn(pump_in(**socket, **stream, both));
    const bool is_binary = exchange.route.method == endpoint::Method::kAllocationsPortForward &&
                           static_cast<const schema::PortForwardRequest&>(*exchange.message).raw();
    while (true) {
      io::Deadline until{.stop = both.get_token()};
      auto piece = co_await (*stream)->receive(until);
      if (!piece.ok() && piece.error().code() != Code::kCancelled) failure = piece.error();
      if (!piece.ok() || !*piece) break;
      if ((*piece)->error_code() != 0) {
        failure.emplace(static_cast<int>((*piece)->error_code()), Code::kIo, (*piece)->error());
        break;
      }
      const std::string& payload = (*piece)->payload();
      auto sending = is_binary ? (*socket)->send_binary(payload, until) : (*socket)->send_text(payload, until);
      if (!(co_await std::move(sending)).ok()) break;
    }
    both.request_stop();
    co_await scope.join();
  }
  const uint16_t code = !failure ? 1000 : failure->http_status() >= 500 ? 1011 : 1008;
  static_cast<void>(co_await (*socket)->close(code, failure ? failure->message() : "", brief));
}

}  // namespace steppe::http
