#include "agent/tls/traffic.h"

#include <openssl/ssl.h>

#include <algorithm>
#include <format>

#include "agent/tls/alert.h"

namespace steppe::tls {
namespace {

constexpr std::string_view kKeyUpdate("\x18\0\0\1\0", 5), kKeyUpdateAsking("\x18\0\0\1\1", 5);
constexpr std::string_view kRecordStart = "\x17\3\3";
// A peer must not keep the loop busy with records that its reader never sees.
constexpr uint8_t kMostWithoutData = 32;

size_t record_size(std::string_view header) {
  return kRecordHeader + (size_t{static_cast<uint8_t>(header[3])} << 8 | static_cast<uint8_t>(header[4]));
}

}  // namespace

void TrafficSecrets::note(std::string_view line) {
  const std::string_view label = line.substr(0, line.find(' '));
  const auto value = [line] { return Secret(unhex(line.substr(line.rfind(' ') + 1)).value_or("")); };
  if (label == "CLIENT_TRAFFIC_SECRET_0") client = value();
  if (label == "SERVER_TRAFFIC_SECRET_0") server = value();
  if (label == "EXPORTER_SECRET") exporter = value();
}

std::string Traffic::seal(std::string_view data) {
  std::string out;
  out.reserve(data.size() + (data.size() / kLargestContent + 1) * kRecordOverhead);
  while (!data.empty()) {
    if (std::exchange(update_asked_, false) || sending_.records() >= records_per_key_) {
      sending_.seal(ContentType::kHandshake, kKeyUpdate, out);
      sending_.update();
    }

    const std::string_view content = data.substr(0, kLargestContent);
    sending_.seal(ContentType::kData, content, out);
    data.remove_prefix(content.size());
  }
  return out;
}

void Traffic::receive(std::string_view bytes) {
  received_.erase(0, std::exchange(opened_, 0));
  received_.append(bytes);
}

size_t Traffic::missing() const {
  const std::string_view rest = std::string_view(received_).substr(opened_);
  return rest.size() < kRecordHeader ? 0 : std::max(record_size(rest), rest.size()) - rest.size();
}

Result<size_t> Traffic::take(ByteSpan into) {
  size_t got = take_surplus(into);
  while (got < into.size() && failed_.ok() && !closed()) {
    const Result<std::string_view> record = next_record();
    if (record.ok() && record->empty()) break;

    const Result<size_t> count = record.ok() ? open(*record, into.subspan(got)) : record.error();
    if (count.ok()) got += *count;
    else failed_ = count.error();
  }

  if (opened_ > 0 && opened_ == received_.size()) {
    std::string().swap(received_);
    opened_ = 0;
  }
  if (got == 0 && !failed_.ok()) return failed_.error();
  return got;
}

size_t Traffic::take_surplus(ByteSpan into) {
  if (surplus_.empty()) return 0;

  const size_t count = surplus_.copy(reinterpret_cast<char*>(into.data()), into.size());
  surplus_.erase(0, count);
  if (surplus_.empty()) std::string().swap(surplus_);
  return count;
}

Result<std::string_view> Traffic::next_record() {
  const std::string_view rest = std::string_view(received_).substr(opened_);
  if (rest.size() < kRecordHeader) return std::string_view();
  if (!rest.starts_with(kRecordStart)) return Error(Code::kIo, "TLS: a record that is not encrypted");

  const size_t size = record_size(rest);
  if (size > kLargestContent + kRecordOverhead) return Error(Code::kIo, "TLS: a record that is too long");
  if (size > rest.size()) return std::string_view();
  opened_ += size;
  return rest.substr(0, size);
}

Result<size_t> Traffic::open(std::string_view record, ByteSpan into) {
  const bool fits = record.size() <= into.size();
  std::string aside(fits ? 0 : record.size(), '\0');
  STEPPE_TRY(const auto opened, receiving_.open(record, fits ? reinterpret_cast<char*>(into.data()) : aside.data()));

  if (opened.type == ContentType::kData && !opened.content.empty()) without_data_ = 0;
  else if (++without_data_ > kMostWithoutData) return Error(Code::kIo, "TLS: too many records without data");
  if (!handshake_.empty() && opened.type != ContentType::kHandshake)
    return Error(Code::kIo, "TLS: a record inside a handshake message");

  switch (opened.type) {
    case ContentType::kAlert: STEPPE_TRY_VOID(take_alert(opened.content)); return 0;
    case ContentType::kHandshake: STEPPE_TRY_VOID(take_handshake(opened.content)); return 0;
    case ContentType::kData:
      if (fits) return opened.content.size();
      aside.resize(opened.content.size());
      surplus_ = std::move(aside);
      return take_surplus(into);
  }
  return Error(Code::kIo, "TLS: a record of an unknown type");
}

Result<> Traffic::take_alert(std::string_view content) {
  if (content.size() != 2) return Error(Code::kIo, "TLS: a malformed alert");

  alert_ = static_cast<uint8_t>(content[1]);
  if (closed()) return {};
  return Error(code_of_reason(SSL_AD_REASON_OFFSET + *alert_),
               std::format("TLS: alert {}: {}", *alert_, SSL_alert_desc_string_long(*alert_)));
}

Result<> Traffic::take_handshake(std::string_view content) {
  handshake_.append(content);
  if (content.empty() || !(kKeyUpdate.starts_with(handshake_) || handshake_ == kKeyUpdateAsking))
    return Error(Code::kIo, "TLS: an unexpected handshake message");
  if (handshake_.size() < kKeyUpdate.size()) return {};

  // The answer goes out before the next data, which is all that 4.6.3 asks.
  if (handshake_ == kKeyUpdateAsking) update_asked_ = true;
  handshake_.clear();
  receiving_.update();
  return {};
}

}  // namespace steppe::tls
