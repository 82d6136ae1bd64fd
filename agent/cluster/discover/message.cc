#include "agent/cluster/discover/message.h"

#include <arpa/inet.h>
#include <arpa/nameser.h>
#include <resolv.h>

#include <algorithm>
#include <array>
#include <map>

#include "init/base/text.h"

namespace steppe::discover {
namespace {

constexpr uint16_t kUnicastAnswer = 0x8000;  // the top bit of a question's class
constexpr uint32_t kSeconds = 10;            // RFC 6762, 6.7: whoever asks once keeps an answer no longer

// A reply or a question as it is sent: names are written out, since a few bytes are no matter here.
class Writer {
 public:
  Writer(uint16_t id, bool is_answer, uint16_t questions, uint16_t answers, uint16_t additional) {
    number(id);
    number(is_answer ? 0x8400 : 0);
    for (const uint16_t count : {questions, answers, uint16_t{0}, additional}) number(count);
  }
  void number(uint16_t value) {
    out_ += static_cast<char>(value >> 8);
    out_ += static_cast<char>(value & 0xff);
  }
  void name(std::string_view labels) { out_ += packed(labels); }
  void record(std::string_view name_of, uint16_t type, std::string_view data) {
    name(name_of);
    number(type);
    number(ns_c_in);
    number(0);
    number(kSeconds);
    number(static_cast<uint16_t>(data.size()));
    out_ += data;
  }
  static std::string packed(std::string_view labels) {
    std::string out;
    while (!labels.empty()) {
      const std::string_view label = labels.substr(0, labels.find('.'));
      out += static_cast<char>(label.size());
      out += label;
      labels.remove_prefix(std::min(labels.size(), label.size() + 1));
    }
    return out + '\0';
  }
  std::string take() { return std::move(out_); }

 private:
  std::string out_;
};

// Any name as one label of at most 63 bytes.
std::string label_of(std::string_view name) {
  std::string out(name.substr(0, 63));
  std::ranges::replace(out, '.', '-');
  return out.empty() ? "steppe" : out;
}

bool same_name(std::string_view a, std::string_view b) { return lower(a) == lower(b); }

bool begin(ByteView packet, ns_msg& message) {
  return packet.size() <= INT32_MAX && ns_initparse(reinterpret_cast<const unsigned char*>(packet.data()),
                                                    static_cast<int>(packet.size()), &message) == 0;
}

struct Server {
  std::string host;
  uint16_t port;
};

}  // namespace

std::string question(std::string_view type, uint16_t id) {
  Writer out(id, false, 1, 0, 0);
  out.name(type);
  out.number(ns_t_ptr);
  out.number(id == 0 ? ns_c_in : ns_c_in | kUnicastAnswer);
  return out.take();
}

std::optional<Asked> asks_for(ByteView packet, std::string_view type) {
  ns_msg message;
  if (!begin(packet, message) || ns_msg_getflag(message, ns_f_qr) != 0) return std::nullopt;
  for (int i = 0; i < ns_msg_count(message, ns_s_qd); ++i) {
    ns_rr record;
    if (ns_parserr(&message, ns_s_qd, i, &record) != 0) return std::nullopt;
    const bool pointer = ns_rr_type(record) == ns_t_ptr || ns_rr_type(record) == ns_t_any;
    if (!pointer || !same_name(ns_rr_name(record), type)) continue;
    return Asked{.id = static_cast<uint16_t>(ns_msg_id(message)),
                 .wants_unicast = (ns_rr_class(record) & kUnicastAnswer) != 0};
  }
  return std::nullopt;
}

std::string answer(std::string_view type, const Offer& offer, uint16_t id, bool repeats_question) {
  const std::string instance = label_of(offer.name) + "." + std::string(type);
  const std::string host = label_of(offer.name) + ".local";
  Writer out(id, true, repeats_question ? 1 : 0, 1, 3);
  if (repeats_question) {
    out.name(type);
    out.number(ns_t_ptr);
    out.number(ns_c_in);
  }
  out.record(type, ns_t_ptr, Writer::packed(instance));
  std::string server(4, '\0');  // priority and weight
  server += static_cast<char>(offer.at.port >> 8);
  server += static_cast<char>(offer.at.port & 0xff);
  out.record(instance, ns_t_srv, server + Writer::packed(host));
  out.record(instance, ns_t_txt, std::string_view("\0", 1));
  std::array<char, 16> raw{};
  const bool new_ip = offer.at.ip.contains(':');
  inet_pton(new_ip ? AF_INET6 : AF_INET, offer.at.ip.c_str(), raw.data());
  out.record(host, new_ip ? ns_t_aaaa : ns_t_a, std::string_view(raw.data(), new_ip ? 16 : 4));
  return out.take();
}

std::vector<io::Address> addresses_in(ByteView packet, std::string_view type) {
  ns_msg message;
  if (!begin(packet, message) || ns_msg_getflag(message, ns_f_qr) == 0) return {};
  std::vector<Server> servers;
  std::multimap<std::string, std::string> hosts;
  for (const ns_sect section : {ns_s_an, ns_s_ns, ns_s_ar}) {
    for (int i = 0; i < ns_msg_count(message, section); ++i) {
      ns_rr record;
      if (ns_parserr(&message, section, i, &record) != 0) return {};
      const std::string name = lower(ns_rr_name(record));
      const unsigned char* data = ns_rr_rdata(record);
      const size_t size = ns_rr_rdlen(record);
      if (ns_rr_type(record) == ns_t_srv && size > 6 && name.ends_with("." + lower(type))) {
        std::array<char, NS_MAXDNAME> host{};
        if (ns_name_uncompress(ns_msg_base(message), ns_msg_end(message), data + 6, host.data(), host.size()) < 0)
          return {};
        servers.push_back({lower(host.data()), static_cast<uint16_t>(data[4] << 8 | data[5])});
      }
      const bool old_ip = ns_rr_type(record) == ns_t_a && size == 4;
      if (!old_ip && (ns_rr_type(record) != ns_t_aaaa || size != 16)) continue;
      std::array<char, INET6_ADDRSTRLEN> text{};
      inet_ntop(old_ip ? AF_INET : AF_INET6, data, text.data(), text.size());
      hosts.emplace(name, text.data());
    }
  }
  std::vector<io::Address> out;
  for (const Server& server : servers) {
    const auto [from, to] = hosts.equal_range(server.host);
    for (auto host = from; host != to; ++host) {
      // An address that is one only together with a network card leads nowhere from here.
      const bool of_one_link = host->second.starts_with("fe80:");
      io::Address address{.unix_path = {}, .ip = host->second, .port = server.port};
      if (server.port != 0 && !of_one_link && !std::ranges::contains(out, address)) out.push_back(std::move(address));
    }
  }
  return out;
}

}  // namespace steppe::discover
