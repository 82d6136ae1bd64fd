#include "agent/os/netboot/boot_http.h"

#include <algorithm>
#include <functional>

#include "agent/lib/url/percent_encoding.h"
#include "agent/os/netboot/documents.h"
#include "agent/os/netboot/machine_id.h"
#include "agent/os/netboot/rows.h"
#include "agent/schema/codec.h"
#include "agent/schema/rpc.pb.h"

namespace steppe::netboot {
namespace {

constexpr Duration kStalledReader = std::chrono::minutes(1);
constexpr Duration kLeaderAnswers = std::chrono::seconds(10);

// An image may take long as a whole. It ends when its reader stalls, or with the server.
class EndingStream final : public io::Stream {
 public:
  EndingStream(const Clock& clock, std::unique_ptr<io::Stream> below, std::stop_token stop)
      : clock_(clock), below_(std::move(below)), stop_(std::move(stop)) {}
  io::Task<Result<size_t>> read(ByteSpan into, io::Deadline deadline) override {
    return below_->read(into, std::move(deadline));
  }
  io::Task<Result<>> write(ByteView bytes, io::Deadline deadline) override {
    return below_->write(bytes, {std::min(deadline.at, clock_.now() + kStalledReader), stop_});
  }
  Result<> shutdown_write() override { return below_->shutdown_write(); }
  io::Address peer() const override { return below_->peer(); }

 private:
  const Clock& clock_;
  std::unique_ptr<io::Stream> below_;
  std::stop_token stop_;
};

class EndingListener final : public io::Listener {
 public:
  EndingListener(const Clock& clock, std::unique_ptr<io::Listener> below, std::stop_token stop)
      : clock_(clock), below_(std::move(below)), stop_(std::move(stop)) {}
  io::Task<Result<std::unique_ptr<io::Stream>>> accept(io::Deadline deadline) override {
    STEPPE_CO_TRY(std::unique_ptr<io::Stream> stream, co_await below_->accept(std::move(deadline)));
    co_return std::unique_ptr<io::Stream>(std::make_unique<EndingStream>(clock_, std::move(stream), stop_));
  }
  io::Address local() const override { return below_->local(); }

 private:
  const Clock& clock_;
  std::unique_ptr<io::Listener> below_;
  std::stop_token stop_;
};

// It becomes a word of a script.
bool is_plain_host(std::string_view host) {
  constexpr std::string_view kLetters = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.-:[]";
  return !host.empty() && host.size() <= 260 && host.find_first_not_of(kLetters) == std::string_view::npos;
}

Result<schema::NetbootImage> image_at(const state::Snapshot& snapshot, std::string_view path) {
  if (path.starts_with('/')) path.remove_prefix(1);
  if (path.starts_with("image/")) path.remove_prefix(6);
  const std::optional<schema::NetbootSettings> settings = stored_settings(snapshot);
  if (settings && path.contains('.')) {
    path = path.substr(0, path.rfind('.'));
    if (const schema::NetbootImage* image = offered_image(*settings, path)) return *image;
    if (std::optional<schema::NetbootImage> image = rolled_out_image(snapshot, path)) return *std::move(image);
  }
  return Error(Code::kNotFound, "no such image is offered: `steppe netboot status` names them");
}

}  // namespace

io::Task<Result<std::shared_ptr<const std::string>>> open_offered_file(server::Core& core, ImageFiles& files,
                                                                       std::string path) {
  STEPPE_CO_TRY(schema::NetbootImage image, image_at(core.store.snapshot(), path));
  if (path.ends_with(".efi")) co_return co_await files.open(std::move(image));
  co_return co_await files.open_part(std::move(image), path.substr(path.rfind('.')));
}

io::Task<http::Response> BootHttp::script(const http::Request& request, const schema::NetbootSettings& settings) {
  Result<std::string> id = machine_id(percent_decode(request.path.substr(6)).value_or(""));
  if (!id.ok()) co_return http::Response::text(400, id.error().message());
  const std::string* host = http::find_header(request.headers, "Host");
  if (host == nullptr || !is_plain_host(*host)) co_return http::Response::text(400, "the request names no host");
  std::vector<std::string> ids{*std::move(id)};
  if (Result<std::string> uuid = machine_id(request.query.value("uuid")); uuid.ok()) ids.push_back(*std::move(uuid));
  std::string why = refusal_to_start(core_.store.snapshot(), settings, ids);
  std::optional<schema::NetbootImage> image =
      image_for(core_.store.snapshot(), settings, ids,
                request.query.has("arch") ? request.query.value("arch") : settings.images(0).arch());
  if (why.empty() && !image) why = "no image is offered for this processor";

  if (why.empty() && image->arguments().empty()) {
    const Result<std::string> arguments = co_await files_.arguments_of(*image);
    if (arguments.ok()) image->set_arguments(*arguments);
    else why = arguments.error().message();
  }
  co_return http::Response::text(200, why.empty() ? start_script(*image, "http://" + *host) : refusing_script(why));
}

io::Task<http::Response> BootHttp::admit(const http::Request& request, std::stop_token stop) {
  schema::NetbootAskRequest asked;
  const Result<> read = schema::read_json(request.body, asked.mutable_ask());
  if (!read.ok()) co_return http::Response::text(400, read.error().message());
  asked.set_address(io::Address::parse(request.remote).value_or(io::Address()).ip);
  const endpoint::CallContext context{.home = &core_.loop,
                                      .peer = {.role = endpoint::CertificateRole::kServer},
                                      .deadline = io::Deadline::in(core_.loop, kLeaderAnswers, std::move(stop))};
  const auto answer = co_await cluster_.call<endpoint::Method::kNetbootAsk>(asked, context);
  if (!answer.ok()) co_return http::Response::text(answer.error().http_status(), answer.error().message());
  co_return http::Response::json(schema::write_json(**answer));
}

io::Task<http::SharedResponse> BootHttp::answer(const http::Request& request, std::stop_token stop) {
  const auto say = [](int status, std::string text) {
    return http::SharedResponse::of(http::Response::text(status, std::move(text)));
  };
  const bool admission = request.path == "/admission";
  if (admission ? request.method != "POST" : request.method != "GET" && request.method != "HEAD") {
    co_return say(405, "Invalid method");
  }
  if (admission) co_return http::SharedResponse::of(co_await admit(request, std::move(stop)));
  if (request.path == "/boot.ipxe") co_return say(200, std::string(kFirstScript));
  const std::optional<schema::NetbootSettings> settings = stored_settings(core_.store.snapshot());
  if (settings && request.path.starts_with("/ipxe/"))
    co_return http::SharedResponse::of(co_await script(request, *settings));
  const Result<schema::NetbootImage> image = image_at(core_.store.snapshot(), request.path);
  if (!image.ok()) co_return say(404, image.error().message());
  const Result<std::shared_ptr<const std::string>> file = co_await open_offered_file(core_, files_, request.path);
  if (!file.ok()) co_return say(file.error().code() == Code::kNotFound ? 404 : 503, file.error().message());
  if (request.method == "GET" && !request.path.ends_with(".initrd")) {
    core_.log.info("an image is fetched by HTTP", {{"by", request.remote}, {"version", image->version()}});
  }
  // Firmware asks for the length with HEAD, and takes the type for the kind of file (UEFI 2.10, 24.7.4).
  http::SharedResponse response;
  response.headers.emplace_back("Content-Type",
                                request.path.ends_with(".efi") ? "application/efi" : "application/octet-stream");
  response.body.push_back(*file);
  co_return response;
}

io::Task<void> BootHttp::handle(http::Request& request, http::ResponseWriter& writer) {
  http::SharedResponse response = co_await answer(request, writer.stop());
  (void)co_await writer.send(std::make_shared<const http::SharedResponse>(std::move(response)));
}

io::Task<void> BootHttp::serve(std::unique_ptr<io::Listener> listener, std::stop_token stop) {
  http::ServerOptions options;
  options.limits = {.header_bytes = 8 << 10, .body = Bytes::kib(4)};
  options.connections = 512;
  options.connections_per_address = 16;
  options.bodies = Bytes::mib(8);
  options.idle = options.body_deadline = std::chrono::seconds(20);
  options.write_deadline = std::chrono::minutes(30);
  options.host_names = host_names_;
  options.other_names = http::OtherNames::kPrivate;
  http::Server server(core_.loop, core_.rng, core_.log, std::move(options), std::bind_front(&BootHttp::handle, this));
  server.serve(std::make_unique<EndingListener>(core_.loop, std::move(listener), stop));
  io::Event never(core_.loop);
  (void)co_await never.wait({.stop = stop});
  co_await server.stop();
}

}  // namespace steppe::netboot
