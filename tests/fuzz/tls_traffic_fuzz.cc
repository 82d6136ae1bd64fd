#include <cstdlib>
#include <vector>

#include "agent/tls/traffic.h"

using namespace steppe;

// What a peer sends after the handshake. The input is a run of pieces: content type, length, bytes. Each is sealed with
// the right key, or with type 255 sent as it is. Only data that was sealed may come out, and in its order.
extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const tls::CipherSuite& suite = **tls::find_cipher_suite(0x1301);
  const Secret theirs(std::string(32, 't'));
  tls::RecordCipher peer(suite, theirs);
  tls::Traffic traffic(suite, Secret(std::string(32, 'o')), theirs);
  std::vector<std::byte> into(1 + size % 97);
  std::string expected;

  for (std::string_view rest(reinterpret_cast<const char*>(data), size); rest.size() >= 2;) {
    // Type 0 would be padding behind another type.
    const auto type = static_cast<tls::ContentType>(rest[0] == 0 ? 1 : rest[0]);
    const std::string_view content = rest.substr(2, static_cast<uint8_t>(rest[1]));
    std::string bytes;
    if (rest[0] == '\xff') bytes = content;
    else peer.seal(type, content, bytes);
    if (type == tls::ContentType::kHandshake && content.size() == 5) peer.update();
    if (type == tls::ContentType::kData) expected += content;
    rest.remove_prefix(2 + content.size());

    traffic.receive(bytes);
    while (const size_t count = traffic.take(into).value_or(0)) {
      if (!expected.starts_with(as_text(ByteView(into).first(count)))) std::abort();
      expected.erase(0, count);
    }
  }
  return 0;
}
