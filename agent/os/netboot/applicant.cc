#include "agent/os/netboot/applicant.h"

#include <algorithm>
#include <format>

#include "agent/http/client.h"
#include "agent/os/netboot/dhcp.h"
#include "agent/os/netboot/rows.h"
#include "agent/schema/codec.h"
#include "init/base/text.h"
#include "init/io/backoff.h"
#include "init/io/host_address.h"
#include "init/io/resolve.h"

namespace steppe::netboot {
namespace {

constexpr Duration kServersAnswer = std::chrono::seconds(2), kOneQuestion = std::chrono::seconds(15);
constexpr Duration kWhileWaiting = std::chrono::seconds(3), kLongestPause = std::chrono::seconds(20);
constexpr size_t kMostServers = 9, kMostLines = 64, kLongestSaid = 240;
constexpr Duration kImageDownload = std::chrono::minutes(10);

Result<http::Target> boot_server_at(const std::string& url) {
  constexpr std::string_view kScheme = "http://";
  if (!url.starts_with(kScheme)) return Error(Code::kInvalid, "expected http://ADDRESS:PORT");
  STEPPE_TRY(const io::HostAddress host, io::HostAddress::parse(url.substr(kScheme.size()), kDefaultPort));
  STEPPE_TRY(std::vector<io::Address> addresses, io::resolve(host.host, host.port));
  return http::Target{std::move(addresses), host.text()};
}

}  // namespace

void Applicant::say(std::string line) {
  line.resize(std::min(line.size(), kLongestSaid));
  std::ranges::replace_if(line, [](unsigned char c) { return c < 0x20 || c >= 0x7f; }, '?');
  if (said_.size() == kMostLines) said_.clear();
  if (said_.insert(line).second) options_.say(line);
}

io::Task<std::set<std::string>> Applicant::find_servers(std::stop_token stop) {
  std::set<std::string> urls;
  const auto transaction = static_cast<uint32_t>(rng_.next());
  std::vector<std::string> macs;
  if (options_.must_confirm) macs.assign(options_.ask.macs().begin(), options_.ask.macs().end());
  const std::string query = server_query(transaction, macs);
  const io::Address everybody{.ip = "255.255.255.255", .port = kBootServerPort};
  const std::vector<io::Link> links = links_.list().value_or(std::vector<io::Link>());
  std::string packet(1500, '\0');
  for (const io::Link& link : links) {
    const auto socket = links_.bind(link, 0);
    const io::Deadline until = io::Deadline::in(loop_, kServersAnswer, stop);
    Result<> open = socket.ok() ? Result<>() : socket.error();
    if (open.ok()) open = co_await (*socket)->send(as_bytes(query), everybody, until);
    if (!open.ok()) say(open.error().message());
    while (open.ok() && urls.size() < kMostServers && loop_.now() < until.at) {
      const auto got = co_await (*socket)->receive(std::as_writable_bytes(std::span(packet)), until);
      if (!got.ok()) break;
      if (auto url = server_in_reply(std::string_view(packet).substr(0, got->size), transaction)) urls.insert(*url);
    }
  }
  co_return urls;
}

io::Task<Result<schema::NetbootAnswer>> Applicant::ask(std::string url, std::stop_token stop) {
  STEPPE_CO_TRY(http::Target target, boot_server_at(url));
  http::Client client(loop_, network_, rng_, std::move(target), {.body = Bytes::kib(256)});
  http::Request request{.method = "POST", .path = "/admission", .body = schema::write_json(options_.ask)};
  const io::Deadline until = io::Deadline::in(loop_, kOneQuestion, std::move(stop));
  STEPPE_CO_TRY(const http::Response response, co_await client.call(std::move(request), until));
  if (response.status != 200) co_return Error(Code::kUnavailable, std::string(trim(response.body)));
  schema::NetbootAnswer answer;
  STEPPE_CO_TRY_VOID(schema::read_json(response.body, &answer));
  co_return answer;
}

io::Task<Result<>> Applicant::download(schema::NetbootImage image, http::BodySink sink) {
  STEPPE_CO_TRY(http::Target target, boot_server_at(admitted_by_));
  http::Client client(loop_, network_, rng_, std::move(target), {.body = Bytes(image.size())});
  http::Request request{.method = "GET", .path = std::format("/image/{}.efi", image.digest())};

  const io::Deadline until = io::Deadline::in(loop_, kImageDownload);
  STEPPE_CO_TRY(const http::Response response, co_await client.stream(std::move(request), std::move(sink), until));
  if (response.status != 200)
    co_return Error(Code::kUnavailable, std::format("the server answers {} for the image to install", response.status));
  co_return Result<>();
}

io::Task<Result<schema::NetbootDocuments>> Applicant::run(std::stop_token stop) {
  STEPPE_CO_TRY(const KeyPair own, KeyPair::draw(rng_));
  STEPPE_CO_TRY(const std::string code, code_of(own.public_key));
  options_.ask.set_public_key(own.public_key);
  if (!options_.enrolment_key.empty()) {
    STEPPE_CO_TRY(*options_.ask.mutable_proof(), proof_of(options_.ask, options_.enrolment_key));
  }

  io::Backoff backoff(loop_, rng_, {kWhileWaiting, kLongestPause});
  while (true) {
    std::set<std::string> urls{options_.url};
    if (options_.url.empty()) urls = co_await find_servers(stop);
    if (!urls.empty()) {
      options_.must_confirm = false;  // A server forgets it when it restarts.
    } else if (options_.must_confirm) {
      say("no server on these networks says that it has started this machine; reboot it, or give the image the "
          "kernel argument steppe.netboot=URL");
    } else {
      say("no server answers on these networks yet; behind a DHCP relay the image needs the kernel argument "
          "steppe.netboot=URL");
    }
    for (const std::string& url : urls) {
      const Result<schema::NetbootAnswer> answer = co_await ask(url, stop);
      if (!answer.ok()) {
        say(std::format("{}: {}", url, answer.error().message()));
      } else if (answer->status() == kWaiting) {
        say(std::format("waits at {} for: steppe netboot approve {}", url, code));
        backoff.reset();
      } else if (answer->status() != kAdmitted) {
        say(std::format("refused by {}: {}", url, answer->reason()));
      } else {
        Result<schema::NetbootDocuments> documents = open_documents(*answer, own, options_.enrolment_key);
        say(documents.ok() ? "admitted by " + url : url + ": its answer is not sealed for this machine and its key");
        admitted_by_ = url;
        if (documents.ok()) co_return documents;
      }
    }
    STEPPE_CO_TRY_VOID(co_await backoff.wait(stop));
  }
}

}  // namespace steppe::netboot
