#pragma once

#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "init/io/stream.h"

namespace steppe::tls {

// TLS 1.2 or newer over a connected stream, as the client. The certificate is checked against the machine's store and
// `host` (a name or an address), unless `verify` says no. kDenied for one that does not hold; kUnavailable while it is not yet valid.
enum class Verify : uint8_t { kYes, kNo };
io::Task<Result<std::unique_ptr<io::Stream>>> start_tls(std::unique_ptr<io::Stream> stream, std::string host, Verify verify, io::Deadline deadline);

// Whom a client trusts and what it shows, in PEM. Without an authority: the machine's store.
struct ClientTls {
  std::string authority;
  std::string certificate, key;  // both or none
  std::string server_name;       // in place of the host that was asked for
  Verify verify = Verify::kYes;
  bool with_host_authorities = false;  // the machine's store is trusted beside `authority`
  bool offers_http2 = false;           // by ALPN, and nothing else: gRPC servers demand it
};
io::Task<Result<std::unique_ptr<io::Stream>>> start_tls(std::unique_ptr<io::Stream> stream, std::string host, ClientTls settings, io::Deadline deadline);

// The same to a server that is known by its key alone (ServerIdentity::self_signed). `take` is given the key's pin, as ServerIdentity::pin() has
// it, before anything else is sent; its error ends the connection.
using TakePin = std::function<Result<>(const std::string& pin)>;
io::Task<Result<std::unique_ptr<io::Stream>>> start_pinned_tls(std::unique_ptr<io::Stream> stream, TakePin take, io::Deadline deadline);

// What a client is told that speaks HTTP where HTTPS is spoken.
inline constexpr std::string_view kSpeakHttps = "this port speaks HTTPS only: ask for https:// in place of http:// here\n";

// The same as the server: the handshake is part of the first read or write, so that whoever is slow at it keeps nobody else waiting
// and meets that call's deadline. `context` is an SSL_CTX, of which it takes a reference of its own.
std::unique_ptr<io::Stream> serve_tls(std::unique_ptr<io::Stream> stream, void* context, std::string_view to_plain_http = kSpeakHttps);

}  // namespace steppe::tls
