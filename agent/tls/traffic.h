#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "agent/tls/record_cipher.h"
#include "init/base/bytes.h"

namespace steppe::tls {

// What a handshake agreed on.
struct TrafficSecrets {
  Secret client, server, exporter;

  // Takes a line from OpenSSL's key log callback, which is how it hands secrets out. Ignores those of other secrets.
  void note(std::string_view line);
  bool complete() const { return !client.empty() && !server.empty() && !exporter.empty(); }
};

// A TLS 1.3 connection between agents after its handshake: data, alerts and key updates (RFC 8446 4.6.3, 5, 6). Agents
// send no other handshake message by then, and any other is an error. No I/O, and no buffer while nothing is under way
// (decision 0220).
class Traffic {
 public:
  static constexpr uint64_t kRecordsPerKey = 1 << 24;  // AES-GCM's limit is 2^24.5 (5.5)

  Traffic(const CipherSuite& suite, Secret sending, Secret receiving, uint64_t records_per_key = kRecordsPerKey)
      : sending_(suite, std::move(sending)),
        receiving_(suite, std::move(receiving)),
        records_per_key_(records_per_key) {}

  // The records that carry `data`. They must be sent in the order in which they were made.
  std::string seal(std::string_view data);

  // Bytes from the peer, in pieces of any size.
  void receive(std::string_view bytes);
  // Moves data to `into`, all of which may be overwritten. 0: more must be received, or the peer has closed().
  // An error is final, and comes after the data before it.
  Result<size_t> take(ByteSpan into);

  // Of a record that has begun, the bytes that are still to come; 0 before its length is known.
  size_t missing() const;
  bool closed() const { return alert_ == 0; }
  // The description of the alert that ended the connection.
  std::optional<uint8_t> alert() const { return alert_; }

 private:
  Result<std::string_view> next_record();  // empty: none is whole
  Result<size_t> open(std::string_view record, ByteSpan into);
  Result<> take_alert(std::string_view content);
  Result<> take_handshake(std::string_view content);
  size_t take_surplus(ByteSpan into);

  RecordCipher sending_, receiving_;
  const uint64_t records_per_key_;
  std::string received_;
  size_t opened_ = 0;  // of received_
  std::string surplus_;  // data for which the reader had no room
  std::string handshake_;  // the start of a KeyUpdate
  Result<> failed_;
  std::optional<uint8_t> alert_;
  bool update_asked_ = false;
  uint8_t without_data_ = 0;  // records in a row
};

}  // namespace steppe::tls
