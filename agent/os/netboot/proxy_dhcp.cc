#include "agent/os/netboot/proxy_dhcp.h"

#include <algorithm>
#include <format>

#include "agent/os/netboot/boot_http.h"
#include "agent/os/netboot/dhcp.h"
#include "agent/os/netboot/rows.h"

namespace steppe::netboot {
namespace {

constexpr Duration kDatagramLeaves = std::chrono::seconds(1);
constexpr size_t kMaxStartedCards = 8192;

void note_started(StartedCards& started, const std::string& card) {
  std::erase(started, card);
  if (started.size() == kMaxStartedCards) started.pop_front();
  started.push_back(card);
}

Result<std::string> file_for(const state::Snapshot& snapshot, const StartedCards& started, const BootRequest& request,
                             const std::string& http_ip) {
  const std::optional<schema::NetbootSettings> settings = stored_settings(snapshot);
  if (!settings) return Error(Code::kUnavailable, "network boot is off");
  std::string url = std::format("http://{}:{}", http_ip, settings->port());
  if (request.client == BootRequest::Client::kSteppe) {
    const std::vector<std::string>& cards = request.cards_to_confirm;
    if (cards.empty() || std::ranges::find_first_of(cards, started) != cards.end()) return url;
    return Error(Code::kNotFound, "this server has not started it");
  }

  if (std::string why = refusal_to_start(snapshot, *settings, request.ids); !why.empty()) {
    return Error(Code::kDenied, std::move(why));
  }
  const std::optional<schema::NetbootImage> image = image_for(snapshot, *settings, request.ids, request.arch);
  if (!image) return Error(Code::kNotFound, "no image is offered for its processor");
  if (request.client == BootRequest::Client::kIpxe) return url + "/boot.ipxe";
  if (request.client == BootRequest::Client::kHttp) return std::format("{}/image/{}.efi", url, image->digest());
  return image->digest() + (request.has_bios ? ".kpxe" : ".efi");
}

// Who has no address yet hears broadcasts alone.
io::Address way_back(const BootRequest& request, const io::Address& from) {
  if (request.kind != BootRequest::Kind::kDiscover) return from;
  if (!request.relay.empty()) return {.ip = request.relay, .port = kDhcpServerPort};
  return {.ip = "255.255.255.255", .port = kDhcpClientPort};
}

}  // namespace

io::Task<void> answer_boot_requests(server::Core& core, ImageFiles& files, StartedCards& started, ProxyPort port,
                                    std::stop_token stop) {
  std::string packet(1500, '\0');
  while (!stop.stop_requested()) {
    co_await io::yield(core.loop);
    const auto got = co_await port.socket->receive(std::as_writable_bytes(std::span(packet)), {.stop = stop});
    if (!got.ok()) {
      (void)co_await io::sleep_for(core.loop, kDatagramLeaves, stop);
      continue;
    }
    const std::optional<BootRequest> request = parse_boot_request(std::string_view(packet).substr(0, got->size));
    // A REQUEST at port 67 is for the server that has offered an address.
    if (!request || (request->kind == BootRequest::Kind::kDiscover) != (port.number == kDhcpServerPort)) continue;

    Result<std::string> file = file_for(core.store.snapshot(), started, *request, port.http_ip);
    if (file.ok() && file->ends_with(".kpxe")) {
      // An image may have no iPXE.
      const auto ipxe = co_await open_offered_file(core, files, *file);
      if (!ipxe.ok()) file = ipxe.error();
    }

    Result<> sent = file.ok() ? Result<>() : file.error();
    if (file.ok()) {
      if (request->client != BootRequest::Client::kSteppe) note_started(started, request->ids[0]);
      const std::string reply = boot_reply(*request, port.ip, *file);
      const io::Deadline soon = io::Deadline::in(core.loop, kDatagramLeaves, stop);
      sent = co_await port.socket->send(as_bytes(reply), way_back(*request, got->from), soon);
    }
    if (sent.ok()) core.log.debug("a machine is told what to start", {{"machine", request->ids[0]}, {"file", *file}});
    else core.log.debug("a machine is not answered", {{"machine", request->ids[0]}, {"why", sent.error()}});
  }
}

}  // namespace steppe::netboot
