#include <filesystem>
#include <format>

#include "agent/cli/core/input_file.h"
#include "agent/cli/core/show.h"
#include "agent/cli/core/tls_settings.h"
#include "agent/cli/files/commands.h"
#include "agent/tls/mutual.h"
#include "init/io/path_file.h"

// Certificates in files: nobody is asked.
namespace steppe::cli {
namespace {

constexpr int64_t kMostDays = 36'500;

struct Pair {
  std::string certificate, key;  // PEM
};

// Neither replaces a file: a lost key of an authority ends a cluster's trust.
Result<> save(const std::string& name, const Pair& pair) {
  const std::string certificate = name + ".pem";
  const std::string key = name + "-key.pem";
  for (const std::string& file : {certificate, key}) {
    if (io::kind_of_path(file) != io::PathKind::kMissing)
      return Error(Code::kExists, std::format("{} exists already", file));
  }
  STEPPE_TRY_VOID(io::create_path(key, pair.key, io::Readers::kOwner));
  Result<> saved = io::create_path(certificate, pair.certificate);
  std::error_code ignored;
  if (!saved.ok()) std::filesystem::remove(key, ignored);  // it would stand in the way of the next try
  return saved;
}

// `glue` stands before the names: Nomad's two commands differ in it.
int print_saved(Context& context, std::string_view what, std::string_view glue, const std::string& name) {
  context.ui().line(std::format("==> {} saved to{} {}.pem", what, glue, name));
  context.ui().line(std::format("==> {} key saved to{} {}-key.pem", what, glue, name));
  return 0;
}

Result<Pair> make_authority(const std::string& name) {
  STEPPE_TRY(const tls::Authority authority, tls::Authority::create(name));
  return Pair{authority.certificate_pem(), authority.key_pem()};
}

struct Order {
  std::string authority, authority_key;  // files
  std::vector<std::string> names;
  Duration valid{};
};

Result<Pair> make_certificate(const Order& order, WallTime now) {
  STEPPE_TRY(const std::string certificate, read_unchecked_text(order.authority, kLargestPem).wrap("-ca"));
  STEPPE_TRY(const std::string key, read_unchecked_text(order.authority_key, kLargestPem).wrap("-key"));
  STEPPE_TRY(const tls::Authority authority, tls::Authority::from_pem(certificate, key));
  STEPPE_TRY(const tls::Credentials made, tls::Credentials::generate(order.names.front()));
  STEPPE_TRY(std::string signed_one, authority.sign(made.public_key_pem(), order.names, now, order.valid));
  return Pair{std::move(signed_one), made.key_pem()};
}

}  // namespace

io::Task<int> tls_ca_create(Context& context, const Flags& flags) {
  if (!flags.words().empty()) co_return misused(context, "This command takes no arguments");
  const std::string domain = flags.text("domain", "nomad");
  const std::string name = domain + "-agent-ca";
  const Result<Pair> made = make_authority(flags.text("common-name", name));
  const Result<> saved = made.ok() ? save(name, *made) : Result<>(made.error());
  if (!saved.ok()) co_return fail(context, "making an authority", saved.error());
  co_return print_saved(context, "CA certificate", ":", name);
}

io::Task<int> tls_cert_create(Context& context, const Flags& flags) {
  if (!flags.words().empty()) co_return misused(context, "This command takes no arguments");
  std::string role;
  for (const char* one : {"server", "client", "cli"}) {
    if (!flags.on(one)) continue;
    if (!role.empty()) co_return usage(context, "Please provide only one of -server, -client and -cli");
    role = one;
  }
  if (role.empty()) co_return usage(context, "Please provide one of -server, -client and -cli");
  const Result<int64_t> days = flags.count("days", 365);
  if (!days.ok()) co_return fail(context, "making a certificate", days.error());
  if (*days < 1 || *days > kMostDays)
    co_return usage(context, std::format("-days: expected 1 to {}, got {}", kMostDays, *days));

  const std::string domain = flags.text("domain", "nomad");
  const std::string region = context.options().region.empty() ? "global" : context.options().region;
  Order order{.authority = flags.text("ca", domain + "-agent-ca.pem"),
              .authority_key = flags.text("key", domain + "-agent-ca-key.pem"),
              .names = {std::format("{}.{}.{}", role, region, domain), "localhost"},
              .valid = std::chrono::hours(24) * *days};
  for (const char* more : {"additional-dnsname", "additional-ipaddress"}) {
    for (const std::string& name : flags.list(more)) order.names.push_back(name);
  }
  if (role != "cli") order.names.emplace_back("127.0.0.1");
  const std::string name = std::format("{}-{}-{}", region, role, domain);
  const Result<Pair> made = make_certificate(order, WallTime{context.now_ns()});
  const Result<> saved = made.ok() ? save(name, *made) : Result<>(made.error());
  if (!saved.ok()) co_return fail(context, "making a certificate", saved.error());
  if (role == "server") {
    context.ui().warn(
        "==> Whoever holds this key may become a server and see all that the cluster stores: keep it on servers only");
  }
  const std::string_view what = role == "server"   ? "Server Certificate"
                                : role == "client" ? "Client Certificate"
                                                   : "Cli Certificate";
  co_return print_saved(context, what, "", name);
}

}  // namespace steppe::cli
