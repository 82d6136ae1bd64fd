#include "agent/client/node_logs/logging_block.h"

#include <format>

#include "agent/schema/alloc.pb.h"
#include "agent/schema/job.pb.h"
#include "drivers/api/config_block.h"
#include "init/base/text.h"

namespace steppe::client {
namespace {

using LoggingOptions = std::map<std::string, std::string>;

std::string take_option(LoggingOptions& options, const std::string& name) {
  auto found = options.extract(name);
  return found ? to_utf8(found.mapped()) : std::string();
}

// Docker's template for the container's name.
std::string with_container_name(std::string text, const schema::OutputRoute& route) {
  constexpr std::string_view kName = "{{.Name}}";
  if (const size_t at = text.find(kName); at != std::string::npos)
    text.replace(at, kName.size(), route.task() + "-" + route.alloc_id());
  return text;
}

void read_loki_options(LoggingOptions& options, schema::OutputRoute& route) {
  route.set_tenant(take_option(options, "loki-tenant-id"));

  const std::string labels = take_option(options, "loki-external-labels");
  for (const std::string_view pair : split(labels, ',')) {
    if (pair.empty()) continue;
    const std::string_view name = pair.substr(0, pair.find('='));
    const std::string value(pair.substr(std::min(name.size() + 1, pair.size())));
    (*route.mutable_labels())[std::string(trim(name))] = with_container_name(value, route);
  }
}

void read_syslog_options(LoggingOptions& options, schema::OutputRoute& route) {
  route.set_facility(take_option(options, "syslog-facility"));
  route.set_tag(with_container_name(take_option(options, "tag"), route));

  const auto format = options.find("syslog-format");
  if (format != options.end() && format->second.starts_with("rfc5424")) options.erase(format);
}

class LoggingHook final : public TaskHook {
 public:
  LoggingHook(TaskActions& task, StartRoute start) : task_(task), start_(std::move(start)) {}

  io::Task<Result<HookOutput>> prepare(const TaskInput& input, std::stop_token) override {
    const Result<std::vector<std::string>> unused = start(input);
    if (std::exchange(prepared_, true)) co_return HookOutput();

    if (!unused.ok()) task_.emit_event(driver_message("Logs are not forwarded: " + unused.error().message()));
    else if (!unused->empty())
      task_.emit_event(driver_message("These logging options have no effect: " + join(*unused, ", ")));
    co_return HookOutput();
  }

  // A new agent may allow a receiver that the one before it refused.
  io::Task<void> watch(const TaskInput&, std::stop_token stop) override {
    if (prepared_) co_return;
    const Result<> complete = co_await task_.await_complete_env(std::move(stop));
    if (complete.ok()) (void)start(task_.input());
  }

 private:
  // Returns the unused options.
  Result<std::vector<std::string>> start(const TaskInput& input) {
    STEPPE_TRY(const auto block, read_logging_block(input.env().config(*input.task), input.alloc->id(), input.name()));
    if (!block) return std::vector<std::string>();
    if (input.task->log_config().disabled()) return Error(Code::kInvalid, "the task's logs block has disabled = true");

    STEPPE_TRY_VOID(start_(block->route));
    return block->unused_options;
  }

  TaskActions& task_;
  const StartRoute start_;
  bool prepared_ = false;
};

}  // namespace

Result<std::optional<LoggingBlock>> read_logging_block(const drivers::ConfigMap& config, const std::string& alloc_id,
                                                       const std::string& task) {
  std::string type;
  LoggingOptions options;
  drivers::BlockReader read(config, "config");
  read.each("logging", [&](drivers::BlockReader& logging) {
    type = logging.text("type", logging.text("driver"));
    options = logging.pairs("config");
    options.merge(logging.pairs("options"));
  });
  if (type != "syslog" && type != "loki") return std::optional<LoggingBlock>();

  LoggingBlock block;
  block.route.set_alloc_id(alloc_id);
  block.route.set_task(task);

  const std::string key = type == "loki" ? "loki-url" : "syslog-address";
  block.route.set_address(take_option(options, key));
  if (block.route.address().empty()) return Error(Code::kInvalid, std::format("logging type {} needs {}", type, key));
  STEPPE_TRY(const logs::Address address, logs::Address::parse(block.route.address()).wrap(key));
  if (address.is_loki() != (type == "loki"))
    return Error(Code::kInvalid, std::format("{} cannot begin with {}://", key, address.scheme));

  if (address.is_loki()) read_loki_options(options, block.route);
  else read_syslog_options(options, block.route);
  for (const auto& [name, value] : options) block.unused_options.push_back(name);
  return std::optional(std::move(block));
}

Result<logs::Receiver> receiver_for(const schema::OutputRoute& route, const logs::Settings& node) {
  logs::Receiver out{.tag = route.tag(), .tenant = route.tenant()};
  STEPPE_TRY(out.address, logs::Address::parse(route.address()));
  out.name = out.address.origin();
  if (!node.allows(out.address))
    return Error(Code::kDenied, std::format("{} is not in the node's logs.allowed_receivers", out.name));

  // Loki believes the tenant's header, and a proxy before it may let the node's address pass.
  for (const logs::Receiver& own : node.receivers) {
    const bool same_tenant = own.address.origin() == out.name && !own.tenant.empty() && own.tenant == out.tenant;
    if (same_tenant && !own.address.credentials.empty() && out.address.credentials.empty())
      return Error(Code::kDenied,
                   "that tenant is the node's own: give a user and password in loki-url, or another loki-tenant-id");
  }

  STEPPE_TRY(out.facility, logs::parse_facility(route.facility()));
  for (const auto& [name, value] : route.labels()) out.labels[name] = value;
  STEPPE_TRY_VOID(logs::check_labels(out.labels));
  return out;
}

std::unique_ptr<TaskHook> make_logging_hook(const TaskHookContext& context, const TaskInput& input, StartRoute start) {
  if (!input.is_container() || !input.task->config().contains("logging")) return nullptr;
  return std::make_unique<LoggingHook>(context.task, std::move(start));
}

}  // namespace steppe::client
