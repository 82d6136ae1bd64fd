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
  const std::string signed_part = std::string(kIndexPreamble).append(parts->text);
  const std::string signature = unbase64(parts->signature).value_or("");
  const auto signed_it = [&](const tls::Certificate& key) {
    return signature_holds(key.get(), signed_part, signature);
  };
  if (std::ranges::none_of(keys, signed_it)) return bad_index("was altered, or is not signed by the channel's key");

  return parse_index(parts->text);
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
