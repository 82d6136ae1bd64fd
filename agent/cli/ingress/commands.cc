#include "agent/cli/ingress/commands.h"

#include <unistd.h>

#include <algorithm>
#include <format>
#include <set>

#include "agent/cli/core/input_file.h"
#include "agent/cli/core/shared_flags.h"
#include "agent/cli/core/terminal.h"
#include "agent/cli/ingress/deployed_ingress.h"
#include "agent/ingress/loaded_routes.h"
#include "agent/ingress/route_table.h"
#include "agent/ingress/route_text.h"
#include "agent/schema/job.pb.h"
#include "agent/schema/rpc.pb.h"
#include "init/base/text.h"
#include "init/io/wait.h"

namespace steppe::cli {
namespace {

using ingress::JobSettings;

constexpr Duration kAddressWait = std::chrono::seconds(20), kAddressPoll = std::chrono::milliseconds(300);
constexpr size_t kMaxDevicesShown = 10;
constexpr std::string_view kSettingFlags[] = {"acme-directory", "acme-ca",          "email",         "image",
                                              "node",           "floating-address", "all-addresses", "rotate-root"};

bool is_settled(const schema::IngressStatusReply& status, uint64_t job_modify_index, Duration waited) {
  if (status.jobs().empty() || status.jobs(0).job_modify_index() < job_modify_index) return false;

  const auto is_known = [&](const schema::IngressRoute& route) {
    // The leader may not have seen the new instances yet.
    if (route.state() == ingress::route_state::kUnreachable) return waited > kAddressWait / 4;
    if (route.state() == ingress::route_state::kPending) return route.waits_until_ns() != 0;
    return route.state() != ingress::route_state::kServed || !route.probe().problem().empty() ||
           route.probe().certificate() == ingress::certificate_state::kValid;
  };
  return status.node_name().empty() || std::ranges::all_of(status.jobs(0).routes(), is_known);
}

// One device that lacks its login is no fault of the job's.
bool are_accepted(const ingress::Declared& declared, const schema::IngressRoutes& job) {
  const auto is_refused = [](const schema::IngressRoute& route) {
    return route.state() == ingress::route_state::kRefused;
  };
  const auto is_fault = [&](const schema::IngressRoute& route) {
    return route.state() == ingress::route_state::kTaken || route.state() == ingress::route_state::kFailed ||
           (is_refused(route) && route.device().empty());
  };
  const auto has_bad_pattern = [](const ingress::Declared::Service& service) {
    return std::ranges::any_of(service.device_patterns, [](const ingress::Route& one) { return !one.refusal.empty(); });
  };

  return std::ranges::none_of(job.routes(), is_fault) &&
         (job.routes().empty() || !std::ranges::all_of(job.routes(), is_refused)) &&
         std::ranges::none_of(declared.services, has_bad_pattern);
}

bool has_own_tag(const schema::Job& job) {
  const auto has = [](const schema::Service& service) {
    return std::ranges::any_of(service.tags(),
                               [](const std::string& tag) { return tag.starts_with(ingress::kHttpsTag); });
  };
  return std::ranges::any_of(job.task_groups(), [&](const schema::TaskGroup& group) {
    return std::ranges::any_of(group.services(), has) ||
           std::ranges::any_of(group.tasks(),
                               [&](const schema::Task& task) { return std::ranges::any_of(task.services(), has); });
  });
}

Result<> apply_flags(const Flags& flags, JobSettings& settings) {
  for (const JobSettings::Key& key : ingress::kSettingKeys) {
    std::string flag(key.name);
    std::ranges::replace(flag, '_', '-');
    if (!flags.given(flag)) continue;

    std::string value = flags.text(flag);
    if (key.member == &JobSettings::all_addresses || key.member == &JobSettings::rotate_root)
      value = flags.on(flag) ? "on" : "";
    if (key.member == &JobSettings::acme_ca && !value.empty()) {
      STEPPE_TRY(value, read_unchecked_text(value, Bytes::kib(32)));
    }
    STEPPE_TRY_VOID(ingress::change_setting(settings, key.name, std::move(value)));
  }
  return {};
}

// Returns the file to run. One that its owner has changed stays, and that of an earlier release is renewed.
io::Task<Result<std::string>> ingress_file(Context& context, const Flags& flags) {
  STEPPE_CO_TRY(const DeployedIngress deployed, co_await find_ingress(context));
  JobSettings settings = deployed.settings;
  if (!deployed.exists) settings.all_addresses = "on";

  if (deployed.exists && !flags.on("replace")) {
    const schema::JobSubmission& file = deployed.file;
    const bool has_settings =
        std::ranges::any_of(kSettingFlags, [&](std::string_view name) { return flags.given(name); });
    if (!has_settings && deployed.is_shipped) co_return ingress::job_text(settings);
    if (!has_settings && file.format() == "hcl2" && file.variable_flags().empty() && file.variables().empty())
      co_return file.source();
    if (!deployed.is_shipped) {
      co_return Error(Code::kExists,
                      "the job differs from the one that ships with this release. Change its file and "
                      "run that, or give -replace to drop the differences");
    }
  }

  // With one node in its pool, a job that asks for a copy would be a lasting warning.
  schema::NodeListReply nodes;
  STEPPE_CO_TRY_VOID(co_await context.get_into("/v1/nodes", {}, &nodes, "Nodes"));
  if (std::ranges::count(nodes.nodes(), "default", &schema::NodeListStub::node_pool) > 1) settings.standby = "1m";

  STEPPE_CO_TRY_VOID(apply_flags(flags, settings));
  if (flags.given("node") && !settings.node.empty() &&
      !std::ranges::contains(nodes.nodes(), settings.node, &schema::NodeListStub::name))
    co_return Error(Code::kNotFound, std::format("no node has the name \"{}\"", settings.node));
  co_return ingress::job_text(settings);
}

std::string place_text(const schema::IngressStatusReply& status) {
  if (!status.enabled()) return "The ingress is not enabled";
  if (status.node_name().empty())
    return "The ingress is enabled, but does not run: see `steppe health -namespace steppe`";
  return std::format("The ingress runs on node {}. Point your names to {}", printable(status.node_name()),
                     printable(status.address()));
}

io::Task<int> enable_ingress(Context& context, const Flags& flags) {
  if (!flags.words().empty()) co_return misused(context, kNoArguments);
  const Result<std::string> text = co_await ingress_file(context, flags);
  if (!text.ok()) co_return fail(context, "preparing the ingress's job", text.error());
  if (flags.on("print")) {
    context.ui().document(*text);
    co_return 0;
  }

  const Result<schema::JobRegisterReply> reply =
      co_await submit_ingress(context, *text, flags.given("floating-address") ? AddressIs::kNew : AddressIs::kAsBefore);
  if (!reply.ok()) co_return fail(context, "enabling the ingress", reply.error());
  if (!reply->warnings().empty()) context.ui().warn(reply->warnings());
  if (flags.on("detach")) {
    context.ui().line("Evaluation ID: " + reply->eval_id());
    co_return 0;
  }

  const int code = co_await monitor_eval(context, reply->eval_id(), flags.on("verbose"));
  schema::IngressStatusReply status;
  const Result<> done = co_await context.get_into("/v1/ingress", in_ingress_space(), &status);
  if (code == 0 && done.ok()) context.ui().line("\n" + place_text(status));
  co_return code;
}

std::string as_shell_word(const std::string& text) {
  const auto is_plain = [](unsigned char c) { return std::isalnum(c) != 0 || std::string_view("@:/._-+").contains(c); };
  if (std::ranges::all_of(text, is_plain)) return text;

  std::string out = "'";
  for (const char c : text) out += c == '\'' ? std::string("'\\''") : std::string(1, c);
  return out + "'";
}

// The settings are only in the job, which is collected some time after it has stopped.
void tell_how_to_enable(Context& context, const JobSettings& settings) {
  const JobSettings defaults;
  std::string command = std::format("{} ingress enable", context.program());
  for (const JobSettings::Key& key : ingress::kSettingKeys) {
    std::string flag(key.name);
    std::ranges::replace(flag, '_', '-');
    if (key.member == &JobSettings::all_addresses) {
      if (settings.all_addresses.empty()) command += " -all-addresses=false";
      continue;
    }
    if (key.member == &JobSettings::rotate_root) continue;  // The volume has the new root.
    if (!std::ranges::contains(kSettingFlags, flag) || settings.*key.member == defaults.*key.member) continue;
    command += std::format(" -{} {}", flag,
                           key.member == &JobSettings::acme_ca ? "acme-ca.pem" : as_shell_word(settings.*key.member));
  }

  context.ui().line("Its settings are lost when the stopped job is collected. This enables it with the same ones:");
  context.ui().line("\n    " + printable(command) + "\n");
  context.ui().line("If you have changed its job file, save that now with `ingress enable -print`");
  if (settings.acme_ca.empty()) return;

  context.ui().line("\nacme-ca.pem is:");
  for (const std::string_view line : split(trim(settings.acme_ca), '\n')) context.ui().line(printable(line));
}

io::Task<int> disable_ingress(Context& context, const Flags& flags) {
  if (!flags.words().empty()) co_return misused(context, kNoArguments);
  const Result<DeployedIngress> deployed = co_await find_ingress(context);
  if (!deployed.ok()) co_return fail(context, "reading the ingress's job", deployed.error());
  if (!deployed->exists || deployed->job.stop()) {
    context.ui().line("The ingress is not enabled");
    co_return 0;
  }

  const Result<http::Response> stopped = co_await context.request("DELETE", ingress_job_path(), in_ingress_space());
  if (!stopped.ok()) co_return fail(context, "stopping the ingress's job", stopped.error());
  context.ui().line("The ingress is stopped, and its routes' ports are open. Its certificates stay on its node");
  tell_how_to_enable(context, deployed->settings);
  co_return 0;
}

io::Task<int> show_ingress(Context& context, const Flags& flags) {
  if (!flags.words().empty()) co_return misused(context, kNoArguments);
  schema::IngressStatusReply status;
  const Result<> got = co_await context.get_into("/v1/ingress", in_space(flags.text("namespace", "*")), &status);
  if (!got.ok()) co_return fail(context, "reading the ingress's routes", got.error());

  // The leader rewrites the routes a moment after the ingress is disabled.
  for (schema::IngressRoutes& job : *status.mutable_jobs()) {
    for (schema::IngressRoute& route : *job.mutable_routes()) {
      if (!status.enabled() && route.state() == ingress::route_state::kServed)
        route.set_state(std::string(ingress::route_state::kStopped));
    }
  }
  if (flags.on("json")) co_return print_json(context, status);

  std::vector<Row> rows{{"Address", "Namespace", "Job", "Service", "State", "Certificate Ends", "Problem"}};
  for (const schema::IngressRoutes& job : status.jobs()) {
    for (const schema::IngressRoute& route : job.routes()) {
      const int64_t ends = route.probe().expires();
      rows.push_back({ingress::url_of(status, route), job.namespace_(), job.job_id(), route.service(),
                      ingress::state_text(route), ends == 0 ? "" : date(ends), ingress::problem_of(route)});
    }
  }

  context.ui().line(place_text(status));
  for (const schema::IngressRoutes& job : status.jobs()) {
    if (!job.load_failure().empty()) context.ui().line(printable(ingress::load_failure_text(job.load_failure())));
  }
  if (rows.size() > 1) context.ui().line("\n" + table(rows));
  else if (status.enabled()) context.ui().line("No service asks for a name: give one the tag steppe.https=NAME");
  co_return 0;
}

}  // namespace

io::Task<bool> tell_addresses(Context& context, const schema::Job& job, uint64_t job_modify_index) {
  const ingress::Declared declared = ingress::Declared::of(job);
  const auto has_routes = [](const ingress::Declared::Service& service) { return !service.routes.empty(); };
  if (!declared.has_variables && !declared.has_device_patterns() && std::ranges::none_of(declared.services, has_routes))
    co_return true;

  http::Query query = in_space(job.namespace_());
  query.add("job_id", job.id());
  schema::IngressStatusReply status;
  const MonoTime began = context.loop().now();
  while (true) {
    status.Clear();
    if (!(co_await context.get_into("/v1/ingress", query, &status)).ok()) co_return true;

    // Tags with variables may turn out to ask for nothing.
    const Duration patience = status.jobs().empty() ? kAddressWait / 5 : kAddressWait;
    const Duration waited = context.loop().now() - began;
    if (!status.enabled() || is_settled(status, job_modify_index, waited) || waited > patience) break;
    co_await context.await_news(kAddressPoll);
  }

  if (!status.enabled() && has_own_tag(job))
    context.ui().warn(std::format("The job asks for HTTPS, which needs `{} ingress enable`", context.program()));
  if (!status.enabled() || status.jobs().empty()) co_return true;

  context.ui().line("\n" + place_text(status));
  size_t devices = 0;
  for (const schema::IngressRoute& route : status.jobs(0).routes()) {
    if (!route.device().empty() && ++devices > kMaxDevicesShown) continue;

    const std::string url = route.host().empty() ? "A route of " + route.service() : ingress::url_of(status, route);
    const std::string problem = ingress::problem_of(route);
    if (route.state() != ingress::route_state::kServed)
      context.ui().line(
          printable(std::format("{} is not served: {}", url, problem.empty() ? "it is stopped" : problem)));
    else context.ui().line(printable(problem.empty() ? url : std::format("{} ({})", url, problem)));
  }
  if (devices > kMaxDevicesShown)
    context.ui().line(std::format("`{} ingress status` lists all {} routes of devices", context.program(), devices));

  co_return are_accepted(declared, status.jobs(0));
}

void add_ingress_commands(std::vector<Command>& all) {
  const std::vector<Spec> enable{
      {"email", kText, "the address that the certificate authority may write to"},
      {"acme-directory", kText, "URL of the authority's ACME directory (default: Let's Encrypt's)"},
      {"acme-ca", kText, "PEM file by which that URL's server is trusted"},
      {"node", kText, "name of the node to prefer for the first start"},
      {"floating-address", kText, "a free address of the nodes' network, with which the ingress moves by itself"},
      {"all-addresses", kSwitch, "answer on all addresses of the node (default for a new ingress)"},
      {"image", kText, "another image of Caddy, such as a pushed one"},
      {"rotate-root", kSwitch, "replace a root that Caddy has made by one that certifies only private names"},
      {"print", kSwitch, "print the job file, and run nothing"},
      {"replace", kSwitch, "drop changes that were made to the job file"},
      kDetach,
      kVerbose};
  add_rows(all,
           {{"ingress", "", "HTTPS for services, by a job that runs Caddy"},
            {"ingress disable", "", "stop serving HTTPS; the certificates stay", {kConsent}, disable_ingress},
            {"ingress enable", "", "run the job that serves HTTPS, or change its settings", enable, enable_ingress},
            {"ingress status", "", "show where it runs, and each name", {kJson}, show_ingress}});
}

}  // namespace steppe::cli
