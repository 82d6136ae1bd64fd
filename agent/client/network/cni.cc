#include "agent/client/network/cni.h"

#include <unistd.h>

#include <format>
#include <ranges>

#include "agent/schema/cni.pb.h"
#include "agent/schema/codec.h"
#include "init/base/or_default.h"
#include "init/base/saved_text.h"
#include "init/base/text.h"
#include "init/json/reader.h"
#include "init/json/writer.h"
#include "init/sys/kernel/beneath.h"
#include "init/sys/kernel/host_file.h"
#include "init/sys/kernel/process.h"

namespace steppe::network {
namespace {

constexpr Duration kPluginLimit = std::chrono::seconds(60);

// The members of an object, or the items of an array with empty names, each as its JSON text.
Result<std::vector<std::pair<std::string, std::string_view>>> raw_members(std::string_view text) {
  json::Reader reader(text);
  std::vector<std::pair<std::string, std::string_view>> out;
  if (const json::Kind top = reader.next(); top != json::Kind::kObject && top != json::Kind::kArray) {
    return {Code::kInvalid, "expected a JSON object"};
  }
  for (std::string name;;) {
    const json::Kind kind = reader.next();
    if (kind == json::Kind::kObjectEnd || kind == json::Kind::kArrayEnd) return out;
    if (kind == json::Kind::kKey) {
      name = reader.text();
      continue;
    }
    const size_t from = reader.token_offset();
    if (kind == json::Kind::kError || !reader.skip()) return reader.error();
    out.emplace_back(name, text.substr(from, reader.offset() - from));
  }
}

void write_port_mappings(json::Writer& out, const std::vector<PortMap>& ports) {
  schema::CniRuntimeConfig config;
  for (const PortMap& port : ports) {
    for (const char* protocol : {"tcp", "udp"}) {
      schema::CniPortMapping& mapping = *config.add_port_mappings();
      mapping.set_host_port(port.port);
      mapping.set_container_port(port.to);
      mapping.set_protocol(protocol);
      mapping.set_host_ip(port.host.size == 0 ? "" : port.host.text());
    }
  }

  out.key("runtimeConfig");
  schema::write_json(config, &out);
}

Result<schema::CniConfig> parse_cni_config(std::string_view text) {
  schema::CniConfig config;
  STEPPE_TRY_VOID(schema::read_json(text, &config));
  return config;
}

Result<CniCall> call_for(const Attachment& attachment, const schema::CniConfig& list, std::string_view plugin) {
  STEPPE_TRY(const schema::CniConfig about, parse_cni_config(plugin));
  STEPPE_TRY(const auto members, raw_members(plugin));
  CniCall call{.type = about.type()};
  if (call.type.empty() || call.type.contains('/'))
    return {Code::kInvalid, "a plugin has no type, or a path as its type"};
  json::Writer out(&call.input);
  out.begin_object();
  for (const auto& [key, raw] : members) {
    if (key == "name" || key == "cniVersion") continue;
    out.key(key);
    out.raw(raw);
  }
  out.key("name");
  out.text(list.name());
  out.key("cniVersion");
  out.text(list.cni_version());
  if (about.capabilities().port_mappings()) write_port_mappings(out, attachment.spec.ports);
  if (!attachment.cni_result.empty()) {
    out.key("prevResult");
    out.raw(attachment.cni_result);
  }
  out.end_object();
  return call;
}

io::Task<Result<std::string>> run_plugin(io::Loop& loop, io::Processes& processes, const std::string& search_path,
                                         const Attachment& attachment, CniCall call, std::string command) {
  io::SpawnOptions options;
  for (const std::string_view directory : split(search_path, ':')) {
    const std::string path = std::format("{}/{}", directory, call.type);
    if (options.program.empty() && ::access(path.c_str(), X_OK) == 0) options.program = path;
  }
  if (options.program.empty())
    co_return Error(Code::kInvalid, std::format("the CNI plugin {} is not in {}", call.type, search_path));
  const std::string space = attachment.space ? std::format("/proc/{}/fd/{}", ::getpid(), attachment.space.get()) : "";
  options.environment = {"CNI_COMMAND=" + command,
                         "CNI_CONTAINERID=" + attachment.spec.id,
                         "CNI_NETNS=" + space,
                         std::format("CNI_IFNAME={}", kInterface),
                         "CNI_PATH=" + search_path,
                         "CNI_ARGS=" + attachment.spec.cni_arguments,
                         "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"};
  STEPPE_CO_TRY(const kernel::Fd input,
                kernel::sealed_memfd("cni-input", as_bytes(call.input), kernel::Executable::kNo));
  STEPPE_CO_TRY(const kernel::Fd output, kernel::memory_file("cni-output"));
  (void)::lseek(input.get(), 0, SEEK_SET);
  options.descriptors = {{input.get(), 0}, {output.get(), 1}};
  STEPPE_CO_TRY(const auto child, processes.spawn(options));
  Result<io::ExitStatus> exit = co_await child->wait(io::Deadline::in(loop, kPluginLimit));
  if (!exit.ok()) co_return exit.error().wrap("CNI plugin " + call.type);
  STEPPE_CO_TRY(std::string said, kernel::read_all(output, call.type, Bytes::mib(1)));
  if (exit->ok()) co_return said;

  schema::CniError error;
  if (!schema::read_json(said, &error).ok()) error.set_msg(to_utf8(trim(said).substr(0, 300)));
  co_return Error(Code::kUnavailable, std::format("CNI plugin {} failed with exit code {}: {:.300} {:.300}", call.type,
                                                  exit->code, error.msg(), error.details()));
}

}  // namespace

std::map<std::string, std::string> read_cni_configs(const std::string& directory, std::vector<std::string>& problems) {
  std::map<std::string, std::string> out;
  const auto tree = kernel::Beneath::at(directory);
  if (!tree.ok()) return out;
  for (const kernel::DirectoryEntry& entry : or_default(tree->list("", 1000))) {
    if (!entry.name.ends_with(".conflist") && !entry.name.ends_with(".conf") && !entry.name.ends_with(".json"))
      continue;
    const std::string path = directory + "/" + entry.name;
    const Attachment probe{.cni_config = as_plain_utf8(kernel::read_host_file(path).value_or(""))};
    const auto calls = cni_calls(probe);
    if (calls.ok()) out.emplace(parse_cni_config(probe.cni_config)->name(), probe.cni_config);
    else problems.push_back(calls.error().wrap(path).message());
  }
  return out;
}

Result<std::vector<CniCall>> cni_calls(const Attachment& attachment) {
  STEPPE_TRY(const auto members, raw_members(attachment.cni_config));
  STEPPE_TRY(const schema::CniConfig list, parse_cni_config(attachment.cni_config));
  if (list.name().empty()) return {Code::kInvalid, "the network has no name"};
  std::vector<std::pair<std::string, std::string_view>> plugins = {{"", attachment.cni_config}};
  for (const auto& [key, raw] : members) {
    if (key != "plugins") continue;
    STEPPE_TRY(plugins, raw_members(raw));
  }
  std::vector<CniCall> out;
  for (const auto& plugin : plugins) {
    STEPPE_TRY(out.emplace_back(), call_for(attachment, list, plugin.second));
  }
  return out;
}

io::Task<Result<>> cni_add(io::Loop& loop, io::Processes& processes, std::string search_path, Attachment& attachment) {
  for (size_t i = 0;; ++i) {
    STEPPE_CO_TRY(const std::vector<CniCall> calls, cni_calls(attachment));
    if (i == calls.size()) co_return Result<>();
    STEPPE_CO_TRY(std::string said, co_await run_plugin(loop, processes, search_path, attachment, calls[i], "ADD"));
    const std::string what = "the result of CNI plugin " + calls[i].type;
    schema::CniResult result;
    STEPPE_CO_TRY_VOID(schema::read_json(said, &result).wrap(what));
    attachment.cni_result = std::move(said);

    for (const schema::CniAddress& entry : result.ips()) {
      STEPPE_CO_TRY(const kernel::IpPrefix prefix, kernel::IpPrefix::parse(entry.address()).wrap(what));
      const kernel::IpAddress& ip = prefix.address;
      kernel::IpAddress& own = ip.size == 16 ? attachment.ipv6 : attachment.ipv4;
      if (own.size == 0) own = ip;
    }
  }
}

io::Task<Result<>> cni_delete(io::Loop& loop, io::Processes& processes, std::string search_path,
                              const Attachment& attachment) {
  STEPPE_CO_TRY(const std::vector<CniCall> calls, cni_calls(attachment));
  Result<> first;
  for (const CniCall& call : calls | std::views::reverse) {
    const auto done = co_await run_plugin(loop, processes, search_path, attachment, call, "DEL");
    if (!done.ok() && first.ok()) first = done.error();
  }
  co_return first;
}

}  // namespace steppe::network
