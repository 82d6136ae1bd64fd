#include "agent/os/rollout/channel_index.h"

#include <algorithm>
#include <format>
#include <set>

#include "agent/os/images/store.h"
#include "agent/os/rollout/spec.h"
#include "agent/schema/codec.h"
#include "agent/tls/certificate.h"
#include "init/base/text.h"
#include "init/machine/machine_config.h"
#include "init/machine/signed_document.h"
#include "init/upgrade/version.h"

namespace steppe::rollout {
namespace {

constexpr Duration kLongestIndexLife = std::chrono::days(90);
constexpr Duration kPublisherClockAhead = std::chrono::days(1);
constexpr int kMostIndexImages = 8;
constexpr int kMostImageFiles = 33;
constexpr size_t kMostKeyLines = 32;
constexpr std::string_view kKeysMark = "# steppe-keys ";

Error bad_index(std::string_view why) { return {Code::kInvalid, std::format("the index {}", why)}; }

bool signature_holds(X509* certificate, const std::string& text, const std::string& signature) {
  const std::unique_ptr<EVP_MD_CTX, tls::Freed<EVP_MD_CTX_free>> context(EVP_MD_CTX_new());
  const auto bytes = [](const std::string& of) { return reinterpret_cast<const unsigned char*>(of.data()); };
  const bool holds =
      context &&
      EVP_DigestVerifyInit(context.get(), nullptr, EVP_sha256(), nullptr, X509_get0_pubkey(certificate)) == 1 &&
      EVP_DigestVerify(context.get(), bytes(signature), signature.size(), bytes(text), text.size()) == 1;
  (void)tls::openssl_text();  // clears the thread's errors
  return holds;
}

bool signed_by_one_of(const std::vector<tls::Certificate>& keys, const std::string& text, std::string_view in_base64) {
  const std::string signature = unbase64(in_base64).value_or("");
  return std::ranges::any_of(keys,
                             [&](const tls::Certificate& key) { return signature_holds(key.get(), text, signature); });
}

// Removes them from the front of the text, and returns them without their marks.
std::vector<std::string_view> take_key_lines(std::string_view& text) {
  std::vector<std::string_view> lines;
  while (text.starts_with(kKeysMark) && text.contains('\n')) {
    const size_t end = text.find('\n');
    lines.push_back(text.substr(kKeysMark.size(), end - kKeysMark.size()));
    text.remove_prefix(end + 1);
  }
  return lines;
}

// A statement that the current key has not signed is passed over unread: it is from before that key, or forged.
Result<schema::ChannelKeys> follow_keys(schema::ChannelKeys keys, std::string_view text) {
  const std::vector<std::string_view> lines = take_key_lines(text);
  if (lines.size() > kMostKeyLines) return bad_index("has more than 32 statements about its keys");

  for (const std::string_view line : lines) {
    const std::vector<std::string_view> words = split(line, ' ');
    if (words.size() != 2) return bad_index("has a damaged statement about its keys");
    const std::string json = unbase64(words[0]).value_or("");
    STEPPE_TRY(const std::vector<tls::Certificate> signers, tls::read_certificates(keys.key(), "the channel's key"));
    if (!signed_by_one_of(signers, std::string(kKeysPreamble) + json, words[1])) continue;

    schema::ChannelKeys next;
    if (!schema::read_json(json, &next).ok() || next.name().empty() || !tls::read_certificates(next.key(), "key").ok())
      return bad_index("has a statement about its keys without a name or a certificate");
    if (!keys.name().empty() && next.name() != keys.name())
      return bad_index(std::format("has the keys of the channel {}, not of {}", next.name(), keys.name()));
    if (next.serial() > keys.serial()) keys = std::move(next);
  }
  return keys;
}

Result<> check_index_images(const schema::ChannelIndex& index) {
  if (index.images().empty() || index.images_size() > kMostIndexImages) return bad_index("must name 1 to 8 images");

  std::set<std::string> seen;
  for (const schema::ChannelImage& image : index.images()) {
    if (!machine::check_word(image.arch()).ok() || !seen.insert(image.arch()).second)
      return bad_index("must name one image for each architecture");
    if (image.files().empty() || image.files_size() > kMostImageFiles)
      return bad_index("must name 1 to 33 files for an image");

    for (const schema::ChannelFile& file : image.files()) {
      if (!images::is_digest(file.sha256()) || file.size() == 0 || file.size() > images::Store::kMaxImage)
        return bad_index("must give each file a SHA-256 and a size of at most 512 MiB");
    }
  }
  return {};
}

Result<> check_channel_url(std::string_view url) {
  const bool plain = url.starts_with("http://");
  // The index is signed, so plain HTTP is as good as HTTPS.
  const std::string as_https = plain ? "https" + std::string(url.substr(4)) : std::string(url);
  if (machine::check_url(as_https).ok() && url.find_first_of("?#") == std::string_view::npos) return {};
  return {Code::kInvalid, "URL: expected the http:// or https:// address of a folder, without a query or credentials"};
}

}  // namespace

Result<schema::ChannelIndex> parse_index(std::string_view json) {
  schema::ChannelIndex index;
  if (const Result<> read = schema::read_json(json, &index); !read.ok())
    return bad_index("cannot be read: " + read.error().message());
  if (index.format() != 1) return bad_index(std::format("has format {}, and this version reads 1", index.format()));

  if (!machine::check_word(index.name()).ok() || !machine::check_word(index.version()).ok())
    return bad_index("needs a name and a version, each of at most 128 bytes without spaces");
  if (index.issued() <= 0 || index.expires() <= index.issued() ||
      index.expires() - index.issued() > kLongestIndexLife.count())
    return bad_index("must expire within 90 days of being issued");

  STEPPE_TRY_VOID(check_index_images(index));
  return index;
}

Result<schema::ChannelIndex> read_index(std::string_view text, std::string_view certificate) {
  if (text.size() > kLargestIndex.count) return bad_index("is larger than 256 KiB");
  const std::optional<machine::SignedDocument> parts = machine::split_signature(text);
  if (!parts) return bad_index("has no signature: it is truncated, or it is no index");

  STEPPE_TRY(const std::vector<tls::Certificate> keys, tls::read_certificates(certificate, "the channel's key"));
  if (!signed_by_one_of(keys, std::string(kIndexPreamble).append(parts->text), parts->signature))
    return bad_index("was altered, or is not signed by the channel's key");

  std::string_view json = parts->text;
  take_key_lines(json);
  return parse_index(json);
}

Result<> check_succession(const schema::ChannelIndex& accepted, const schema::ChannelIndex& offered, WallTime now) {
  if (offered.expires() <= now.unix_ns) {
    return bad_index(std::format("expired at {}: its publisher has stopped, or a mirror withholds newer ones",
                                 format_rfc3339({offered.expires()})));
  }
  // Every later index would be refused as older.
  if (offered.issued() > (now + kPublisherClockAhead).unix_ns) return bad_index("is from the future: a clock is wrong");
  if (accepted.version().empty()) return {};

  if (offered.name() != accepted.name())
    return bad_index(std::format("is of the channel {}, not of {}: to switch, leave the channel first", offered.name(),
                                 accepted.name()));

  const auto order = upgrade::compare_versions(offered.version(), accepted.version());
  if (order < 0 || offered.issued() < accepted.issued()) {
    return bad_index(std::format("is older than one seen before: {} of {}, after {} of {}", offered.version(),
                                 format_rfc3339({offered.issued()}), accepted.version(),
                                 format_rfc3339({accepted.issued()})));
  }
  if (order > 0) return {};

  for (const schema::ChannelImage& before : accepted.images()) {
    const auto now_named = std::ranges::find(offered.images(), before.arch(), &schema::ChannelImage::arch);
    if (now_named == offered.images().end() || now_named->files(0).sha256() != before.files(0).sha256())
      return bad_index(std::format("has changed the images of {} without a new version", offered.version()));
  }
  return {};
}

Result<> accept_index(schema::ChannelRecord& record, std::string_view text, WallTime now) {
  schema::ChannelKeys known = record.keys();
  if (!record.has_keys()) known.set_key(record.settings().key());
  STEPPE_TRY(const schema::ChannelKeys keys, follow_keys(known, text.substr(0, kLargestIndex.count)));

  STEPPE_TRY(schema::ChannelIndex offered, read_index(text, keys.key() + "\n" + keys.index_key()));
  if (keys.serial() > 0 && keys.name() != offered.name())
    return bad_index(std::format("is of the channel {}, and its keys are of {}", offered.name(), keys.name()));

  // Whoever stole an index key may have announced a version that no real one can follow.
  const bool starts_over = !known.index_key().empty() && known.index_key() != keys.index_key();
  STEPPE_TRY_VOID(check_succession(starts_over ? schema::ChannelIndex() : record.index(), offered, now));

  *record.mutable_index() = std::move(offered);
  if (keys.serial() > 0) *record.mutable_keys() = keys;
  return {};
}

Result<> complete_settings(schema::ChannelSettings& settings) {
  if (!settings.url().empty()) STEPPE_TRY_VOID(check_channel_url(settings.url()));
  while (settings.url().ends_with('/')) settings.mutable_url()->pop_back();

  if (settings.key().contains("PRIVATE KEY"))
    return {Code::kInvalid, "Key: expected the certificate, not the private key"};
  STEPPE_TRY_VOID(tls::read_certificates(settings.key(), "the channel's key"));

  if (settings.policy().empty()) settings.set_policy("announce");
  if (settings.policy() != "announce" && settings.policy() != "rollout")
    return {Code::kInvalid, "Policy: expected announce or rollout"};

  if (settings.interval() == 0) settings.set_interval(Duration(std::chrono::hours(1)).count());
  if (Duration(settings.interval()) < std::chrono::seconds(1) || Duration(settings.interval()) > std::chrono::days(7))
    return {Code::kInvalid, "Interval: expected 1s to 168h"};

  schema::RolloutSpec spec = settings.rollout();
  if (settings.policy() == "announce" && spec.ByteSizeLong() != 0)
    return {Code::kInvalid, "a window and the other settings of rollouts need the policy rollout"};
  if (!spec.image().empty() || spec.downgrade())
    return {Code::kInvalid, "a channel chooses the image itself, and never downgrades"};
  spec.set_image("any");
  return complete_spec(spec);
}

}  // namespace steppe::rollout
