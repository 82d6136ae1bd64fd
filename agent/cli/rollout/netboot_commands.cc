#include "agent/cli/rollout/netboot_commands.h"

#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <format>

#include "agent/cli/core/command.h"
#include "agent/cli/core/input_file.h"
#include "agent/cli/core/node_lookup.h"
#include "agent/lib/shell/shell_words.h"
#include "agent/schema/netboot.pb.h"
#include "init/base/text.h"
#include "init/sys/kernel/ip_prefix.h"

namespace steppe::cli {
namespace {

constexpr std::string_view kOneMachine = "This command takes one argument: <machine>";
constexpr Duration kPortsOpen = std::chrono::milliseconds(300);

schema::NetbootIdentity netboot_identity(const Flags& flags) {
  schema::NetbootIdentity identity;
  identity.set_name(flags.text("name"));
  identity.set_datacenter(flags.text("datacenter"));
  identity.set_node_pool(flags.text("node-pool"));
  identity.set_node_class(flags.text("node-class"));
  return identity;
}

template <class Texts>
std::string netboot_list(const Texts& texts) {
  return texts.empty() ? "none" : join({texts.begin(), texts.end()}, ", ");
}

void show_netboot(Context& context, const schema::NetbootStatusReply& reply) {
  if (!reply.has_settings()) {
    context.ui().line(std::format("Network boot is off: `{} netboot enable IMAGE` turns it on", context.program()));
    return;
  }
  const schema::NetbootSettings& settings = reply.settings();
  std::vector<Row> rows;
  for (const schema::NetbootImage& image : settings.images()) {
    rows.push_back(
        {"Image", std::format("{} for {}, {}", image.version(), image.arch(), image.digest().substr(0, 12))});
    if (reply.url().empty()) continue;
    rows.push_back({"HTTP Boot", std::format("{}/{}.efi", reply.url(), image.arch() == "arm64" ? "arm64" : "amd64")});
  }
  if (!reply.url().empty()) rows.push_back({"iPXE", reply.url() + "/boot.ipxe"});
  rows.push_back({"Networks", netboot_list(settings.networks())});
  rows.push_back({"Proxy DHCP", std::format("{} (of {})", netboot_list(reply.links()), reply.server())});
  rows.push_back({"Unknown Machines", settings.unknown() == "wait" ? "wait for approval" : "are refused"});
  rows.push_back({"Enrolment Key", reply.has_key() ? "yes" : "none"});
  rows.push_back({"Configuration", reply.has_config() ? "yes" : "none"});
  for (const auto& [title, value] : {std::pair{"Datacenter", settings.identity().datacenter()},
                                     {"Node Pool", settings.identity().node_pool()},
                                     {"Node Class", settings.identity().node_class()}}) {
    if (!value.empty()) rows.push_back({title, value});
  }
  context.ui().line(key_values(rows));
  for (const std::string& warning : reply.warnings()) context.ui().error("Warning: " + printable(warning));
}

io::Task<int> print_netboot(Context& context, const Flags& flags) {
  schema::NetbootStatusReply reply;
  const Result<> got = co_await context.get_into("/v1/netboot", {}, &reply);
  if (!got.ok()) co_return fail(context, "reading the settings of network boot", got.error());
  if (flags.on("json")) co_return print_json(context, reply);
  show_netboot(context, reply);
  co_return 0;
}

io::Task<int> netboot_status(Context& context, const Flags& flags) {
  if (!flags.words().empty()) co_return misused(context, kNoArguments);
  co_return co_await print_netboot(context, flags);
}

io::Task<int> netboot_enable(Context& context, const Flags& flags) {
  if (flags.words().empty()) co_return misused(context, "This command takes an image for each processor: <image>...");
  const Result<int64_t> port = flags.count("port", 0);
  if (!port.ok()) co_return misused(context, port.error().message());
  schema::NetbootEnableRequest request;
  request.mutable_images()->Assign(flags.words().begin(), flags.words().end());
  for (const std::string& network : flags.list("network")) request.add_networks(network);
  request.set_port(*port);
  request.set_unknown(flags.text("unknown"));
  *request.mutable_identity() = netboot_identity(flags);
  if (flags.given("config")) {
    Result<std::string> text = read_source_file(flags.text("config"), Bytes::kib(64));
    if (!text.ok()) co_return fail(context, "reading the configuration", text.error());
    request.set_config(*std::move(text));
  }
  const Result<> done = co_await context.put_into("/v1/netboot", {}, request, nullptr);
  if (!done.ok()) co_return fail(context, "turning network boot on", done.error());
  (void)co_await io::sleep_for(context.loop(), kPortsOpen, {});
  co_return co_await print_netboot(context, flags);
}

io::Task<int> netboot_delete(Context& context, std::string path, std::string_view doing, std::string_view done) {
  const Result<http::Response> answer = co_await context.request("DELETE", std::move(path), {});
  if (!answer.ok()) co_return fail(context, doing, answer.error());
  context.ui().line(std::string(done));
  co_return 0;
}

io::Task<int> netboot_disable(Context& context, const Flags& flags) {
  if (!flags.words().empty()) co_return misused(context, kNoArguments);
  co_return co_await netboot_delete(context, "/v1/netboot", "turning network boot off",
                                    "Network boot is off; the list of machines and the key stay");
}

io::Task<int> netboot_key_create(Context& context, const Flags& flags) {
  if (!flags.words().empty()) co_return misused(context, kNoArguments);
  schema::NetbootKeyReply reply;
  const Result<> done = co_await context.put_into("/v1/netboot/key", {}, schema::NetbootChangeRequest(), &reply);
  if (!done.ok()) co_return fail(context, "making the key", done.error());
  context.ui().line(printable(reply.key()));
  co_return 0;
}

io::Task<int> netboot_key_remove(Context& context, const Flags& flags) {
  if (!flags.words().empty()) co_return misused(context, kNoArguments);
  co_return co_await netboot_delete(context, "/v1/netboot/key", "removing the key",
                                    "No machine is admitted by a key any more; nodes that are in stay in");
}

io::Task<int> netboot_forget(Context& context, const Flags& flags) {
  if (flags.words().size() != 1) co_return misused(context, kOneMachine);
  co_return co_await netboot_delete(context, "/v1/netboot/machine/" + http::percent_encode(flags.words()[0]),
                                    "forgetting the machine", "The machine is unknown at its next start");
}

io::Task<int> netboot_offer(Context& context, const Flags& flags) {
  if (flags.words().size() != 1) co_return misused(context, kOneMachine);
  Result<std::string> machine = flags.words()[0];
  if (!machine->contains(':') && !machine->starts_with("mac-"))
    machine = co_await node_by_name_or_id(context, *machine);
  if (!machine.ok()) co_return fail(context, "finding the node", machine.error());

  const std::string path = std::format("/v1/netboot/machine/{}/offer", http::percent_encode(*machine));
  if (flags.on("cancel"))
    co_return co_await netboot_delete(context, path, "withdrawing the offer", "The machine is left to its disk again");

  const Result<> done = co_await context.put_into(path, {}, schema::NetbootChangeRequest(), nullptr);
  if (!done.ok()) co_return fail(context, "offering the network", done.error());
  context.ui().line("The servers answer the machine's firmware until it has joined again; then it is left to its disk");
  co_return 0;
}

io::Task<int> decide_on_machine(Context& context, const Flags& flags, std::string machine) {
  const std::string verb = context.command().substr(context.command().rfind(' ') + 1);
  schema::NetbootChangeRequest request;
  request.set_machine(std::move(machine));
  *request.mutable_identity() = netboot_identity(flags);
  request.set_once(flags.on("once"));
  request.set_server(flags.on("server"));
  schema::NetbootRuleReply reply;
  const std::string path = std::format("/v1/netboot/machine/{}/{}", http::percent_encode(request.machine()), verb);
  const Result<> done = co_await context.put_into(path, {}, request, &reply);
  if (!done.ok()) co_return fail(context, "deciding on the machine", done.error());
  std::string what = verb == "deny" ? "is denied; a node that it is now stays until it is purged" : "is allowed";
  if (verb == "approve") {
    what = std::format("is approved{}{}", request.server() ? " and may become a server" : "",
                       reply.rule().verdict() == "approved" ? ", for this start alone"
                                                            : "; at its next starts it is allowed, as a client");
    if (!reply.rule().name_if_diskless().empty()) what += "; if it stays diskless, it is allowed at its next starts";
  }
  context.ui().line(printable(std::format("Machine {} {}", reply.rule().id(), what)));
  co_return 0;
}

// The number guards against a stranger among them.
io::Task<int> approve_all_waiting(Context& context, const Flags& flags) {
  const Result<int64_t> expected = flags.count("all", 0);
  if (!expected.ok()) co_return misused(context, expected.error().message());
  if (!flags.words().empty() || flags.given("name") || flags.on("server"))
    co_return misused(context, "-all goes without a machine, -name and -server");

  schema::NetbootListReply list;
  const Result<> got = co_await context.get_into("/v1/netboot/machines", {}, &list);
  if (!got.ok()) co_return fail(context, "listing machines", got.error());
  if (list.waiting_size() != *expected) {
    const std::string why =
        std::format("{} are waiting, not {}: `steppe netboot machines` lists them", list.waiting_size(), *expected);
    co_return fail(context, "approving the machines", Error(Code::kInvalid, why));
  }

  int worst = 0;
  for (const schema::NetbootWaiting& machine : list.waiting())
    worst |= co_await decide_on_machine(context, flags, machine.code());
  co_return worst;
}

// allow, approve and deny.
io::Task<int> netboot_decide(Context& context, const Flags& flags) {
  if (flags.given("all")) co_return co_await approve_all_waiting(context, flags);
  if (flags.words().size() != 1) co_return misused(context, kOneMachine);
  co_return co_await decide_on_machine(context, flags, flags.words()[0]);
}

io::Task<int> netboot_machines(Context& context, const Flags& flags) {
  if (!flags.words().empty()) co_return misused(context, kNoArguments);
  schema::NetbootListReply reply;
  const Result<> got = co_await context.get_into("/v1/netboot/machines", {}, &reply);
  if (!got.ok()) co_return fail(context, "listing machines", got.error());
  if (flags.on("json")) co_return print_json(context, reply);
  const bool verbose = flags.on("verbose");
  std::vector<Row> waiting{{"Code", "Machine", "Address", "Hardware", "Waits Since"}};
  for (const schema::NetbootWaiting& one : reply.waiting()) {
    waiting.push_back({one.code(), verbose || one.ids().empty() ? netboot_list(one.ids()) : one.ids(0), one.address(),
                       one.hardware(), age(one.since(), context.now_ns(), verbose)});
  }
  std::vector<Row> known{{"Machine", "Verdict", "Name", "Datacenter", "Node Pool", "Node Class", "Decided"}};
  for (const schema::NetbootRule& rule : reply.rules()) {
    const schema::NetbootIdentity& identity = rule.identity();
    known.push_back({rule.id(), rule.verdict() == "approved" ? "approved once" : rule.verdict(), identity.name(),
                     identity.datacenter(), identity.node_pool(), identity.node_class(),
                     age(rule.modify_time(), context.now_ns(), verbose)});
  }
  context.ui().line(waiting.size() == 1 ? "No machine waits" : table(waiting));
  if (known.size() > 1) context.ui().line("\n" + table(known));

  std::vector<Row> installed{{"Installed Node", "Machine", "Next Start"}};
  for (const schema::NetbootInstalled& one : reply.installed()) {
    installed.push_back({one.name(), verbose || one.ids().empty() ? netboot_list(one.ids()) : one.ids(0),
                         one.offered() ? "network" : "its disk"});
  }
  if (installed.size() > 1) context.ui().line("\n" + table(installed));
  co_return 0;
}

// dnsmasq(8). Firmware gets iPXE by TFTP, and iPXE the server's script. The numbers are the processors of DHCP's option
// 93; a client for which there is one service is told its file without a menu.
std::vector<std::string> dnsmasq_words(const std::string& network, const std::string& ipxe, const std::string& url) {
  std::vector<std::string> words{"dnsmasq",
                                 "--no-daemon",
                                 "--conf-file=/dev/null",
                                 "--port=0",
                                 "--leasefile-ro",
                                 std::format("--dhcp-range={},proxy", network),
                                 "--dhcp-userclass=set:ipxe,iPXE",
                                 "--enable-tftp",
                                 "--tftp-root=" + ipxe};
  for (const auto& [arch, file] :
       {std::pair{0, "undionly.kpxe"}, {7, "snponly.efi"}, {9, "snponly.efi"}, {11, "ipxe-arm64.efi"}}) {
    words.push_back(std::format("--pxe-service=tag:!ipxe,{},Steppe,{}", arch, file));
    words.push_back(std::format("--pxe-service=tag:ipxe,{},Steppe,{}/boot.ipxe", arch, url));
  }
  return words;
}

io::Task<int> netboot_proxy(Context& context, const Flags& flags) {
  const Result<kernel::IpPrefix> network = kernel::IpPrefix::parse(flags.words().empty() ? "" : flags.words()[0]);
  if (flags.words().size() != 1 || !network.ok() || network->address.size != 4) {
    co_return misused(context, "This command takes one argument, a network of this host: 10.0.0.0/24");
  }
  schema::NetbootStatusReply reply;
  Result<> ready = co_await context.get_into("/v1/netboot", {}, &reply);
  if (ready.ok() && reply.url().empty())
    ready = {Code::kUnavailable, "no server offers an image: see `netboot status`"};
  if (!ready.ok()) co_return fail(context, "asking for the server's address", ready.error());
  std::vector<std::string> words =
      dnsmasq_words(network->address.text(), flags.text("ipxe", "/usr/lib/ipxe"), flags.text("url", reply.url()));
  std::vector<std::string> quoted(words.size());
  std::ranges::transform(words, quoted.begin(), shell_quoted);
  context.ui().line(printable(join(quoted, " ")));
  if (flags.on("dry-run")) co_return 0;
  std::vector<char*> argv(words.size() + 1);
  std::ranges::transform(words, argv.begin(), [](std::string& word) { return word.data(); });
  std::fflush(nullptr);
  ::execvp("dnsmasq", argv.data());
  if (errno == ENOENT) ::execv("/usr/sbin/dnsmasq", argv.data());
  co_return fail(context, "starting dnsmasq (Debian's packages: dnsmasq-base, ipxe)",
                 Error::from_errno(errno, "execute"));
}

}  // namespace

std::vector<Command> netboot_commands() {
  const Spec json{"json", kSwitch, "print JSON"};
  const std::vector<Spec> place{
      {"datacenter", kText, "of the node"}, {"node-pool", kText, "of the node"}, {"node-class", kText, "of the node"}};
  std::vector<Spec> of_enable = place, of_allow = place;
  of_enable.insert(
      of_enable.end(),
      {{"network", kList, "where the servers answer with proxy DHCP and TFTP, as 10.0.0.0/24; may be repeated"},
       {"port", kText, "of HTTP, 4650 by default"},
       {"unknown", kText, "what becomes of machines that are not listed: wait (default) or refuse"},
       {"config", kText, "file with more of a machine's configuration, for all of them"},
       json});
  of_allow.push_back({"name", kText, "of the node; by default steppe- and its hardware address"});
  std::vector<Spec> of_approve = of_allow;
  of_approve.push_back({"all", kText, "approve all waiting machines, if there are exactly this many"});
  of_approve.insert(of_approve.end(), {{"once", kSwitch, "for this start alone, as for a machine that installs itself"},
                                       {"server", kSwitch, "give this start the servers' key: it may become one"}});
  const std::vector<Spec> of_proxy{{"ipxe", kText, "directory with iPXE's programs, /usr/lib/ipxe by default"},
                                   {"url", kText, "where machines reach a server, if not where it says"},
                                   {"dry-run", kSwitch, "only print dnsmasq's command line"}};
  return {
      {"netboot", "", "start machines over the network, and decide which become nodes"},
      {"netboot allow", "<address or UUID>", "put a machine on the list of those that become clients", of_allow,
       netboot_decide},
      {"netboot approve", "<code, address or UUID>", "let a machine in that waits", of_approve, netboot_decide},
      {"netboot deny", "<code, address or UUID>", "neither start a machine nor let it in", {}, netboot_decide},
      {"netboot disable", "", "close the servers' ports again", {}, netboot_disable},
      {"netboot enable", "<image>...", "have each server offer a published image; replaces all settings", of_enable,
       netboot_enable},
      {"netboot forget", "<address or UUID>", "take a machine off the list", {}, netboot_forget},
      {"netboot key", "", "the enrolment key: a machine that has it (steppe.netboot_key=KEY) becomes a client"},
      {"netboot key create", "", "print a new one, which replaces the one before", {}, netboot_key_create},
      {"netboot key remove", "", "admit nobody by a key", {}, netboot_key_remove},
      {"netboot machines", "", "list those that wait, and those that are decided on",
       std::vector<Spec>{json, {"verbose", kSwitch, "all addresses, and the UUID"}}, netboot_machines},
      {"netboot offer",
       "<node or address>",
       "let an installed machine start over the network once more",
       {{"cancel", kSwitch, "leave it to its disk again"}},
       netboot_offer},
      {"netboot proxy", "<network>", "run dnsmasq on this host, as proxy DHCP for a network without a server", of_proxy,
       netboot_proxy},
      {"netboot status", "", "show what is offered, and where", {json}, netboot_status},
  };
}

}  // namespace steppe::cli
