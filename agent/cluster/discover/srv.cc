#include "agent/cluster/discover/srv.h"

#include <arpa/nameser.h>
#include <netdb.h>
#include <resolv.h>

#include <algorithm>
#include <array>

#include "agent/cluster/discover/provider.h"
#include "init/base/text.h"

namespace steppe::discover {

bool is_srv_name(std::string_view name) {
  const std::vector<std::string_view> labels = split(name, '.');
  return labels.size() >= 3 && labels[0].starts_with('_') && labels[1].starts_with('_');
}

Result<std::string> ask_for_srv(const std::string& name) {
  std::string answer(NS_MAXMSG, '\0');
  const int size =
      res_search(name.c_str(), ns_c_in, ns_t_srv, reinterpret_cast<unsigned char*>(answer.data()), NS_MAXMSG);
  if (size < 0) return Error(Code::kUnavailable, "resolve SRV " + name + ": " + hstrerror(h_errno));
  answer.resize(std::min(answer.size(), static_cast<size_t>(size)));
  return answer;
}

Result<std::vector<io::Address>> srv_addresses(ByteView answer, const Resolve& resolve) {
  const Error damaged(Code::kCorrupt, "the name server's answer does not decode");
  ns_msg message;
  if (answer.size() > NS_MAXMSG || ns_initparse(reinterpret_cast<const unsigned char*>(answer.data()),
                                                static_cast<int>(answer.size()), &message) != 0)
    return damaged;
  std::vector<io::Address> out;
  Error why(Code::kNotFound, "no SRV record names a server");
  for (int i = 0; i < std::min<int>(ns_msg_count(message, ns_s_an), kMostServers); ++i) {
    ns_rr record;
    if (ns_parserr(&message, ns_s_an, i, &record) != 0) return damaged;
    if (ns_rr_type(record) != ns_t_srv) continue;
    const unsigned char* data = ns_rr_rdata(record);  // priority, weight, port, target
    std::array<char, NS_MAXDNAME> name{};
    if (ns_rr_rdlen(record) <= 6 ||
        ns_name_uncompress(ns_msg_base(message), ns_msg_end(message), data + 6, name.data(), name.size()) < 0)
      return damaged;
    const std::string target = name.data();
    const auto port = static_cast<uint16_t>(data[4] << 8 | data[5]);
    if (target == "." || port == 0) continue;  // the service is not offered
    const auto found = resolve(target, port);
    if (!found.ok()) {
      why = found.error();
      continue;
    }
    for (const io::Address& one : *found) {
      if (out.size() < kMostServers && !std::ranges::contains(out, one)) out.push_back(one);
    }
  }
  if (out.empty()) return why;
  std::ranges::sort(out, {}, &io::Address::text);
  return out;
}

}  // namespace steppe::discover
