#include "agent/cli/declared_blocks/spellings.h"

#include <algorithm>
#include <format>

#include "init/base/byte_size.h"
#include "init/base/ids.h"
#include "init/base/text.h"
#include "init/io/host_address.h"
#include "init/sys/kernel/ip_prefix.h"

namespace steppe::cli::declared::spelling {
namespace {

std::string without_last_slashes(std::string_view text) {
  return std::string(text.substr(0, text.find_last_not_of('/') + 1));
}

Result<std::string> name_up_to(size_t length, std::string_view text) {
  if (!text.empty() && text.size() <= length &&
      lower(text).find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789-_") == std::string::npos)
    return std::string(text);
  return {Code::kInvalid, std::format("expected 1 to {} letters, digits, dashes and underscores", length)};
}

}  // namespace

Result<std::string> short_name(std::string_view text) { return name_up_to(64, text); }

Result<std::string> acl_name(std::string_view text) {
  if (text.contains('_') || !name_up_to(128, text).ok())
    return {Code::kInvalid, "expected 1 to 128 letters, digits and dashes"};
  return std::string(text);
}

Result<std::string> setting_value(std::string_view text) {
  const std::string word = lower(text);
  if (word == "on" || word == "true") return "on";
  if (word == "off" || word == "false" || word == "0") return "off";

  const uint64_t mebibytes = parse_byte_size(word).value_or(Bytes{0}).count >> 20;
  if (mebibytes == 0) return {Code::kInvalid, R"(expected "on", "off", or a size such as "5GiB")"};
  return mebibytes % 1024 == 0 ? std::format("{}GiB", mebibytes / 1024) : std::format("{}MiB", mebibytes);
}

Result<std::string> folder_url(std::string_view text) {
  std::string url = without_last_slashes(text);
  if (text.empty() || url.starts_with("https://") || url.starts_with("http://")) return url;
  return {Code::kInvalid, "expected an http:// or https:// address"};
}

Result<std::string> controller(std::string_view text) {
  std::string host = without_last_slashes(text.substr(text.starts_with("https://") ? 8 : 0));
  while (host.ends_with(":443")) host.resize(host.size() - 4);
  if (host.empty() || host.find_first_of("/@ ") != std::string::npos)
    return {Code::kInvalid, "expected https://HOST or https://HOST:PORT, without a path or a password"};
  return "https://" + lower(host);
}

Result<std::string> storage_target(std::string_view text) {
  std::string target = without_last_slashes(text);
  if (target.starts_with('/') || target.starts_with("s3://")) return target;
  return {Code::kInvalid, "expected an absolute directory or s3://BUCKET/PREFIX"};
}

Result<std::string> certificates(std::string_view text) {
  std::string pem;
  for (const std::string_view line : split(trim(text), '\n')) pem.append(trim(line)).append("\n");
  if (pem == "\n") return std::string();

  const size_t begin = pem.find("-----BEGIN");
  if (begin == std::string::npos || pem.contains("PRIVATE KEY"))
    return {Code::kInvalid, "expected the certificate's text in PEM, and neither a file's name nor a private key"};
  return pem.substr(begin);
}

Result<std::string> ip_address(std::string_view text) {
  STEPPE_TRY(const kernel::IpAddress address, kernel::IpAddress::parse(text));
  return address.text();
}

Result<std::string> network(std::string_view text) {
  const Result<kernel::IpPrefix> prefix = kernel::IpPrefix::parse(text);
  if (prefix.ok() && prefix->address.size == 4 && text.contains('/')) return prefix->text();
  return {Code::kInvalid, "expected a network of IPv4, as 10.0.0.0/24"};
}

Result<std::string> server_address(std::string_view text) {
  const Result<io::HostAddress> address = io::HostAddress::parse(text, 4646);
  if (address.ok() && !text.contains('/') && io::HostAddress::parse(address->text(), 4646).ok()) return address->text();
  return {Code::kInvalid, "expected HOST or HOST:PORT, without https://"};
}

Result<std::string> boot_id(std::string_view text) {
  std::string id = lower(text);
  if (id.starts_with("mac-") || id.starts_with("uuid-")) id.erase(0, id.find('-') + 1);
  if (Uuid::parse(id).ok()) return id;

  std::ranges::replace(id, '-', ':');
  const bool has_six_parts = glob_match("??:??:??:??:??:??", id) && std::ranges::count(id, ':') == 5;
  if (has_six_parts && id.find_first_not_of("0123456789abcdef:") == std::string::npos) return id;
  return {Code::kInvalid, "expected a hardware address such as 02:00:5e:10:00:01, or a UUID"};
}

}  // namespace steppe::cli::declared::spelling
