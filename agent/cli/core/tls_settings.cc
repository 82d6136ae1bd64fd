#include "agent/cli/core/tls_settings.h"

#include <format>

#include "agent/cli/core/input_file.h"
#include "init/io/path_file.h"

namespace steppe::cli {
namespace {

// Every certificate below the directory, as one text.
Result<std::string> read_directory(const std::string& path) {
  STEPPE_TRY(const std::vector<std::string> names, io::list_path(path));
  std::string out;
  for (const std::string& name : names) {
    const std::string file = std::format("{}/{}", path, name);
    if (io::kind_of_path(file) != io::PathKind::kFile) continue;
    STEPPE_TRY(const std::string text, read_unchecked_text(file, kLargestPem));
    if (text.contains("-----BEGIN CERTIFICATE-----")) out += text + "\n";
  }
  if (out.empty()) return Error(Code::kInvalid, std::format("{} holds no certificate", path));
  return out;
}

bool is_true(std::string_view text) {
  return text == "1" || text == "t" || text == "T" || text == "true" || text == "TRUE" || text == "True";
}

}  // namespace

Result<tls::ClientTls> tls_settings(const Flags& flags, const Environment& environment) {
  const auto text = [&](std::string_view flag, std::string_view variable) {
    return flags.text(flag, setting(environment, variable));
  };
  tls::ClientTls out;
  if (const std::string path = text("ca-cert", "CACERT"); !path.empty()) {
    STEPPE_TRY(out.authority, read_unchecked_text(path, kLargestPem).wrap("-ca-cert"));
  } else if (const std::string directory = text("ca-path", "CAPATH"); !directory.empty()) {
    STEPPE_TRY(out.authority, read_directory(directory).wrap("-ca-path"));
  }
  const std::string certificate = text("client-cert", "CLIENT_CERT");
  const std::string key = text("client-key", "CLIENT_KEY");
  if (certificate.empty() != key.empty())
    return Error(Code::kInvalid, "-client-cert and -client-key belong together: one of them is missing");
  if (!certificate.empty()) {
    STEPPE_TRY(out.certificate, read_unchecked_text(certificate, kLargestPem).wrap("-client-cert"));
    STEPPE_TRY(out.key, read_unchecked_text(key, kLargestPem).wrap("-client-key"));
  }
  out.server_name = text("tls-server-name", "TLS_SERVER_NAME");
  const bool skip = flags.on("tls-skip-verify") || flags.on("insecure") || is_true(setting(environment, "SKIP_VERIFY"));
  if (skip) out.verify = tls::Verify::kNo;
  return out;
}

}  // namespace steppe::cli
