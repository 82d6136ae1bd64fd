#include "agent/tls/traffic.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <openssl/ssl.h>

#include "agent/tls/certificate.h"
#include "init/base/rng.h"

namespace steppe::tls {
namespace {

using OwnedSsl = std::unique_ptr<SSL, Freed<SSL_free>>;

std::string sent_by(const OwnedSsl& ssl) {
  std::string out(BIO_ctrl_pending(SSL_get_wbio(ssl.get())), '\0');
  BIO_read(SSL_get_wbio(ssl.get()), out.data(), static_cast<int>(out.size()));
  return out;
}

void deliver_to(const OwnedSsl& ssl, std::string_view bytes) {
  BIO_write(SSL_get_rbio(ssl.get()), bytes.data(), static_cast<int>(bytes.size()));
}

// OpenSSL as a server, and the secrets of the client that has shaken hands with it.
struct OpensslPeer {
  explicit OpensslPeer(const char* suite_name) {
    const std::unique_ptr<SSL_CTX, Freed<SSL_CTX_free>> context(SSL_CTX_new(TLS_method()));
    const Key key = *make_key();
    SSL_CTX_use_certificate(context.get(), make_certificate(key.get(), {.subject = "a", .names = {"a"}})->get());
    SSL_CTX_use_PrivateKey(context.get(), key.get());
    SSL_CTX_set_ciphersuites(context.get(), suite_name);
    SSL_CTX_set_num_tickets(context.get(), 0);
    SSL_CTX_set_keylog_callback(context.get(), [](const SSL* from, const char* line) {
      static_cast<TrafficSecrets*>(SSL_get_app_data(from))->note(line);
    });

    ssl.reset(SSL_new(context.get()));
    const OwnedSsl client(SSL_new(context.get()));
    for (SSL* end : {ssl.get(), client.get()}) {
      SSL_set_bio(end, BIO_new(BIO_s_mem()), BIO_new(BIO_s_mem()));
      SSL_set_app_data(end, &secrets);
    }
    for (int flight = 0; flight < 3; ++flight) {
      SSL_connect(client.get());
      deliver_to(ssl, sent_by(client));
      SSL_accept(ssl.get());
      deliver_to(client, sent_by(ssl));
    }
    suite = find_cipher_suite(SSL_CIPHER_get_protocol_id(SSL_get_current_cipher(ssl.get()))).value();
  }

  std::string read(std::string_view records) const {
    deliver_to(ssl, records);
    std::string out, piece(kLargestContent, '\0');
    for (size_t count = 0; SSL_read_ex(ssl.get(), piece.data(), piece.size(), &count) == 1;)
      out.append(piece, 0, count);
    return out;
  }

  TrafficSecrets secrets;
  OwnedSsl ssl;
  const CipherSuite* suite = nullptr;
};

// The data, and behind it the error's text.
std::string take_in_pieces(Traffic& traffic, std::string_view records, Rng& rng) {
  const auto some = [&] { return 1 + rng.below(rng.chance(1, 2) ? 30 : 40'000); };
  std::string out;
  while (true) {
    std::string into(some(), '\0');
    const Result<size_t> count = traffic.take(std::as_writable_bytes(std::span(into)));
    if (!count.ok()) return out + count.error().message();
    out.append(into, 0, *count);
    if (*count > 0) continue;
    if (records.empty()) return out;

    const std::string_view piece = records.substr(0, some());
    traffic.receive(piece);
    records.remove_prefix(piece.size());
  }
}

class TrafficSuite : public testing::TestWithParam<const char*> {
 protected:
  SeededRng rng_{1};
  OpensslPeer peer_{GetParam()};
};

TEST_P(TrafficSuite, TalksWithOpensslThroughPaddingAndKeyUpdates) {
  Traffic traffic(*peer_.suite, peer_.secrets.client, peer_.secrets.server, 300);
  for (int round = 0; round < 700; ++round) {
    std::string data(1 + rng_.below(rng_.chance(1, 20) ? 50'000 : 100), '\0');
    if (rng_.chance(3, 4)) rng_.fill(std::as_writable_bytes(std::span(data)));
    if (round > 600 && rng_.chance(1, 3)) SSL_key_update(peer_.ssl.get(), static_cast<int>(rng_.below(2)));
    SSL_set_block_padding(peer_.ssl.get(), rng_.chance(1, 2) ? 0 : 512);

    ASSERT_GT(SSL_write(peer_.ssl.get(), data.data(), static_cast<int>(data.size())), 0);
    ASSERT_EQ(take_in_pieces(traffic, sent_by(peer_.ssl), rng_), data);
    ASSERT_EQ(peer_.read(traffic.seal(data)), data);
  }

  SSL_shutdown(peer_.ssl.get());
  EXPECT_EQ(take_in_pieces(traffic, sent_by(peer_.ssl), rng_), "");
  EXPECT_TRUE(traffic.closed());
}

TEST_P(TrafficSuite, ChangesItsKeyAtTheLimitAndWhenAsked) {
  constexpr size_t kPlain = kRecordOverhead + 1;
  Traffic traffic(*peer_.suite, peer_.secrets.client, peer_.secrets.server, 2);
  EXPECT_EQ(traffic.seal("a").size(), kPlain);
  EXPECT_EQ(traffic.seal("a").size(), kPlain);
  EXPECT_GT(traffic.seal("a").size(), kPlain);

  SSL_key_update(peer_.ssl.get(), SSL_KEY_UPDATE_REQUESTED);
  SSL_do_handshake(peer_.ssl.get());
  EXPECT_EQ(take_in_pieces(traffic, sent_by(peer_.ssl), rng_), "");
  EXPECT_GT(traffic.seal("a").size(), kPlain);
  EXPECT_EQ(traffic.seal("a").size(), kPlain);
}

TEST_P(TrafficSuite, ExportsWhatOpensslExports) {
  std::array<unsigned char, 32> key{};
  ASSERT_EQ(SSL_export_keying_material(peer_.ssl.get(), key.data(), key.size(), "label", 5, nullptr, 0, 0), 1);
  EXPECT_EQ(*export_from(*peer_.suite, peer_.secrets.exporter, "label", 32), std::string(key.begin(), key.end()));
}

TEST_P(TrafficSuite, GivesOutNothingFromAChangedRepeatedOrSkippedRecordOn) {
  Traffic sender(*peer_.suite, peer_.secrets.server, peer_.secrets.client);
  const std::string first = sender.seal("one"), second = sender.seal("two");
  const std::string rest = sender.seal(std::string(20'000, 'x'));
  std::vector<std::string> wrong{first, ""};
  for (size_t bit = 0; bit < second.size() * 8; ++bit)
    wrong.emplace_back(second)[bit / 8] ^= static_cast<char>(1 << bit % 8);

  for (const std::string& middle : wrong) {
    Traffic traffic(*peer_.suite, peer_.secrets.client, peer_.secrets.server);
    const std::string records = std::string(first).append(middle).append(rest);
    EXPECT_THAT(take_in_pieces(traffic, records, rng_), testing::StartsWith("oneTLS: "));
    EXPECT_THAT(take_in_pieces(traffic, second, rng_), testing::StartsWith("TLS: "));
  }
}

TEST_P(TrafficSuite, RefusesGenuineRecordsThatBreakTheProtocol) {
  using Records = std::vector<std::pair<int, std::string>>;
  const std::vector<std::pair<Records, std::string>> cases{
      {{{0, ""}}, "without a content type"},
      {{{20, "\1"}}, "unknown type"},
      {{{21, "\2"}}, "malformed alert"},
      {{{21, "\2\x30"}}, "unknown CA"},
      {{{22, ""}}, "unexpected handshake"},
      {{{22, "\4"}}, "unexpected handshake"},
      {{{22, std::string("\x18\0\0\1\2", 5)}}, "unexpected handshake"},
      {{{22, std::string("\x18\0\0\1\0\x18", 6)}}, "unexpected handshake"},
      {{{22, "\x18"}, {23, "data"}}, "inside a handshake"},
      {Records(33, {23, ""}), "too many records"},
  };
  for (const auto& [records, error] : cases) {
    RecordCipher sender(*peer_.suite, peer_.secrets.server);
    std::string bytes;
    for (const auto& [type, content] : records) sender.seal(static_cast<ContentType>(type), content, bytes);

    Traffic traffic(*peer_.suite, peer_.secrets.client, peer_.secrets.server);
    EXPECT_THAT(take_in_pieces(traffic, bytes, rng_), testing::HasSubstr(error));
  }
}

INSTANTIATE_TEST_SUITE_P(All, TrafficSuite,
                         testing::Values("TLS_AES_128_GCM_SHA256", "TLS_AES_256_GCM_SHA384",
                                         "TLS_CHACHA20_POLY1305_SHA256"));

}  // namespace
}  // namespace steppe::tls
