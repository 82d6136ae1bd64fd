#include "agent/os/profiles/document.h"

#include <algorithm>
#include <format>

#include "agent/config/judge.h"
#include "agent/config/load.h"
#include "agent/os/rollout/spec.h"
#include "agent/os/rollout_file/rollout_file.h"
#include "init/base/byte_size.h"
#include "init/base/text.h"
#include "init/hcl/parser.h"
#include "init/machine/body_reader.h"
#include "init/machine/config_trial.h"
#include "init/machine/document_edits.h"
#include "init/machine/profile_merge.h"
#include "init/machine/secret_settings.h"

namespace steppe::profiles {
namespace {

constexpr int64_t kHighestPriority = 1000;
constexpr std::string_view kSelectors[] = {"node_pool", "node_class", "datacenter", "meta", "hardware"};
// These say who a machine is, where it keeps that, and how it joins.
constexpr std::string_view kOwnAgentKeys[] = {"name",
                                              "region",
                                              "datacenter",
                                              "data_dir",
                                              "cluster",
                                              "client.enabled",
                                              "client.node_pool",
                                              "client.node_class",
                                              "client.meta",
                                              "client.state_dir",
                                              "client.servers",
                                              "client.server_join",
                                              "server.enabled",
                                              "server.data_dir",
                                              "server.as_needed",
                                              "server.bootstrap_expect",
                                              "server.discard_alone",
                                              "server.encrypt",
                                              "server.retry_join",
                                              "server.start_join",
                                              "server.server_join"};
constexpr const char* kSetItOnTheMachine = "belongs to one machine: set it there with `steppe machine config apply`";

Result<> check_profile_name(std::string_view name) {
  constexpr std::string_view kLetters = "abcdefghijklmnopqrstuvwxyz0123456789-_";
  if (!name.empty() && name.size() <= 64 && name[0] != '-' && name.find_first_not_of(kLetters) == name.npos) return {};
  return {Code::kInvalid, "A profile's name has 1 to 64 lower-case letters, digits, '-' and '_'"};
}

Result<> check_trial(std::string_view text) {
  const Duration limit = parse_duration(text).value_or(Duration(0));
  if (limit >= machine::kShortestTrial && limit <= machine::kLongestTrial) return {};
  return {Code::kInvalid, R"(expected a duration from "15s" to "9m")"};
}

void read_install(machine::BodyReader& reader, schema::NetbootInstall& install) {
  install.set_disk("/dev/*");
  reader.text("disk", *install.mutable_disk(), machine::check_word);
  if (!install.disk().starts_with("/dev/"))
    reader.error("disk", R"(expected a path or a pattern such as "/dev/nvme*")");

  std::string size;
  reader.text("min_size", size);
  const Result<Bytes> least = size.empty() ? Result<Bytes>(Bytes(0)) : parse_byte_size(size);
  if (least.ok()) install.set_min_size(least->count);
  else reader.error("min_size", R"(expected a size such as "64GiB")");
}

// Reads the `profile` block.
class HeaderReader {
 public:
  HeaderReader(const hcl::Source& source, hcl::Diagnostics& diagnostics) : source_(source), diagnostics_(diagnostics) {}

  schema::ProfileVersion read(hcl::Body& body) {
    machine::BodyReader reader(source_, body, diagnostics_, budget_);
    int64_t priority = 0;
    reader.integer("priority", priority, -kHighestPriority, kHighestPriority);
    version_.set_priority(priority);
    version_.set_trial(machine::kUsualTrial.count());

    bool before_jobs = false;
    reader.flag("before_jobs", before_jobs);
    version_.set_before_jobs(before_jobs);

    reader.text("image", *version_.mutable_spec()->mutable_image(), machine::check_word);
    reader.block("install", [&](machine::BodyReader& inner) { read_install(inner, *version_.mutable_install()); });
    reader.raw_block("select");
    reader.raw_block("rollout");
    reader.finish();

    for (const char* block : {"select", "rollout", "install"}) {
      if (body.find(block) != nullptr) reader.error(block, "is a block: leave out the equals sign");
    }
    for (hcl::Block& block : body.blocks) {
      if (block.type == "select") read_selectors(block.body);
      if (block.type == "rollout") read_limits(block.body);
      if (block.type == "image" || block.type == "priority") misplaced(block.header, "Write it with an equals sign.");
    }
    return version_;
  }

 private:
  void misplaced(hcl::Range range, std::string advice) {
    diagnostics_.error(source_, range, "Not allowed here", std::move(advice));
  }

  void read_selectors(const hcl::Body& body) {
    for (const hcl::Attribute& attribute : body.attributes) {
      const auto* list = std::get_if<hcl::TupleExpr>(&attribute.expr->node);
      if (!std::ranges::contains(kSelectors, attribute.name))
        return misplaced(attribute.name_range, "`select` takes node_pool, node_class, datacenter, meta and hardware.");
      if (list != nullptr && list->items.empty())
        return misplaced(attribute.name_range, "An empty list would select every machine. Leave it out for that.");
    }
    version_.mutable_spec()->MergeFrom(rollout_file::read_rollout_body(source_, body, diagnostics_));
  }

  void read_limits(hcl::Body& body) {
    std::string trial;
    machine::BodyReader(source_, body, diagnostics_, budget_).text("trial", trial, check_trial);
    if (!trial.empty()) version_.set_trial(parse_duration(trial)->count());
    std::erase_if(body.attributes, [](const hcl::Attribute& attribute) { return attribute.name == "trial"; });

    for (const hcl::Block& block : body.blocks) misplaced(block.header, "`rollout` has only attributes.");
    for (const hcl::Attribute& attribute : body.attributes) {
      const std::string& name = attribute.name;
      if (std::ranges::any_of(kSelectors, [&](std::string_view selector) { return name.starts_with(selector); }))
        misplaced(attribute.name_range, "Selectors go into the `select` block.");
      if (name == "image") misplaced(attribute.name_range, "The image goes into the `profile` block itself.");
      if (name == "auto_revert") misplaced(attribute.name_range, "A version that fails is always reverted.");
    }
    version_.mutable_spec()->MergeFrom(rollout_file::read_rollout_body(source_, body, diagnostics_));
  }

  const hcl::Source& source_;
  hcl::Diagnostics& diagnostics_;
  hcl::Budget budget_{100'000, 1U << 20};
  schema::ProfileVersion version_;
};

// Returns the machine's document that is left, with every setting at the line where it was.
std::string without_header(std::string text, const hcl::Body& top, const hcl::Block& header) {
  const size_t end = std::min(text.find('}', header.body.range.end), text.size() - 1);
  for (size_t at = header.header.start; at <= end; ++at) {
    if (text[at] != '\n') text[at] = ' ';
  }
  return top.find("version") != nullptr ? text : text + "\nversion = 1\n";
}

void check_top_level(const hcl::Source& source, const hcl::Body& top, hcl::Diagnostics& diagnostics) {
  for (const hcl::Attribute& attribute : top.attributes) {
    if (attribute.name == "version") continue;
    diagnostics.error(source, attribute.name_range, "Not allowed here",
                      "Only blocks stand at the top. `image` and `priority` go into the `profile` block.");
  }

  int headers = 0;
  for (const hcl::Block& block : top.blocks) {
    for (const machine::Section section : machine::kSections) {
      if (block.type == machine::section_name(section) && !machine::profile_may_set(section))
        diagnostics.error(source, block.header, "Not allowed here",
                          std::format("`{}` {}.", block.type, kSetItOnTheMachine));
    }
    if (block.type != "profile") continue;

    const Result<> named = check_profile_name(block.labels.size() == 1 ? block.labels[0].text : "");
    if (!named.ok()) diagnostics.error(source, block.header, "Unfit name", named.error().message() + ".");
    if (++headers > 1) diagnostics.error(source, block.header, "Repeated block", "A file holds one profile.");
  }
  if (headers == 0) diagnostics.error(source, {}, "Missing block", "A profile begins with `profile \"NAME\" { }`.");
}

bool is_own_agent_key(std::string key) {
  // A repeated block has its number in brackets.
  if (const size_t open = key.find('['); open != key.npos) key.erase(open, key.find(']', open) - open + 1);

  key += '.';
  return std::ranges::any_of(kOwnAgentKeys,
                             [&](std::string_view own) { return key.starts_with(std::format("agent.{}.", own)); });
}

bool has_login_among_options(const std::string& key, const std::string& value) {
  if (!key.starts_with("agent.client") || !key.contains(".mount") || !key.ends_with(".options")) return false;

  constexpr std::string_view kLoginOptions[] = {"user=", "username=", "pass=", "password=", "password2="};
  return std::ranges::any_of(kLoginOptions, [&](std::string_view option) {
    return value.contains(std::format("\"{}", option)) || value.contains(std::format(",{}", option));
  });
}

Result<> check_values(Document& document) {
  const auto refuse = [&](const std::string& key, std::string_view why) {
    return Error(Code::kInvalid, std::format("{}: {} {}", document.content.place_of(key), key, why));
  };
  const schema::RolloutSpec& spec = document.version.spec();
  const bool by_report = !spec.meta().empty() || !spec.hardware().empty();
  const bool by_claim = by_report || !spec.node_classes().empty() || !spec.datacenters().empty();

  for (const auto& [key, value] : document.content.values) {
    if (is_own_agent_key(key)) return refuse(key, kSetItOnTheMachine);
    // A list is one value, so the keys of an object in it would be neither checked nor hidden.
    if (value.text.starts_with("[{")) return refuse(key, "is a list of objects: write each as a block");
    if (has_login_among_options(key, value.text))
      return refuse(key, "holds a user name or password: use the mount's keys `username` and `password`");
    if (value.text == value.shown) continue;

    document.version.set_has_secrets(true);
    if (by_claim) {
      return refuse(key,
                    "is a secret, so the profile may select only by node_pool, which the servers grant. A machine "
                    "can claim any class, datacenter, meta or hardware. Move the secret to another profile");
    }
  }

  if (document.version.has_install() && by_report)
    return refuse("install", "cannot select by meta or hardware, which are known only after a machine has joined");
  return {};
}

// These checks know no line, so the error goes to the setting that its message names first.
Error placed(const Content& content, const std::string& block, const Error& error) {
  const std::string& message = error.message();
  std::string key = block;
  size_t earliest = std::string::npos;
  for (const auto& [candidate, value] : content.values) {
    if (!candidate.starts_with(block + ".")) continue;

    const size_t named_at = message.find(candidate.substr(candidate.rfind('.') + 1));
    if (key == block || named_at < earliest) key = candidate;
    earliest = std::min(earliest, named_at);
  }
  return {Code::kInvalid, std::format("{}: {}", content.place_of(key), message)};
}

Result<> check_agent_block(const machine::MachineConfig& config, const Content& content,
                           std::vector<std::string>& ignored) {
  if (!config.given.contains(machine::Section::kAgent)) return {};

  const std::string text = std::string(config.agent_line - 1, '\n') + config.agent;
  config::AgentConfig agent;
  STEPPE_TRY_VOID(config::load({{content.file, text}}, &agent, &ignored));
  Result<> checked = config::check_text("profile", text);
  if (checked.ok()) checked = config::judge_container_keys(agent, ignored);
  if (!checked.ok()) return placed(content, "agent", checked.error());
  return {};
}

Result<Document> read_profile(const hcl::Source& source) {
  if (source.text.size() > kLargestProfile || !is_utf8(source.text))
    return Error(Code::kInvalid, std::format("{}:1: a profile is UTF-8 text of at most 128 KiB", source.name));

  hcl::Diagnostics diagnostics;
  hcl::Body top = hcl::parse_body(source, diagnostics);
  if (!diagnostics.has_errors()) check_top_level(source, top, diagnostics);
  if (diagnostics.has_errors()) return diagnostics.to_error();

  hcl::Block& header = *std::ranges::find(top.blocks, "profile", &hcl::Block::type);
  const machine::MachineConfig config =
      machine::read_machine_config(source.name, without_header(source.text, top, header), diagnostics);
  Document document{header.labels[0].text, HeaderReader(source, diagnostics).read(header.body), {}};
  if (diagnostics.has_errors()) return diagnostics.to_error();

  STEPPE_TRY(document.content, read_content(document.name, source));
  STEPPE_TRY_VOID(check_values(document));
  STEPPE_TRY_VOID(check_agent_block(config, document.content, document.ignored));
  if (const Result<> completed = rollout::complete_limits(*document.version.mutable_spec()); !completed.ok())
    return placed(document.content, "rollout", completed.error());

  document.version.set_file(source.name);
  document.version.set_chooses_extensions(config.given.contains(machine::Section::kExtensions));
  document.version.mutable_extensions()->Assign(config.extensions.begin(), config.extensions.end());
  if (!config.network.wifi.networks.empty()) document.version.add_extensions("wifi");
  return document;
}

// In a document with errors, any line may hold a secret. So all excerpts go, and so do the credentials in addresses.
Error without_quoted_secrets(const Error& error) {
  const std::string& message = error.message();
  std::vector<std::string> kept;
  for (const std::string_view line : split(message, '\n')) {
    const size_t after_number = line.find_first_not_of(" 0123456789");
    if (after_number != line.npos && line[after_number] == '|') continue;

    std::string& text = kept.emplace_back(line);
    const size_t scheme = text.find("://"), host = text.rfind('@');
    if (host != text.npos && scheme < host) text.replace(scheme + 3, host - scheme - 3, machine::kHiddenContent);
  }
  return {error.code(), join(kept, "\n")};
}

}  // namespace

std::string Content::place_of(const std::string& key) const {
  const auto found = values.find(key);
  return std::format("{}:{}", file, found == values.end() ? 1 : found->second.line);
}

Result<Content> read_content(const std::string& name, const hcl::Source& source) {
  Content content{.file = source.name, .settings = {}, .values = {}};
  STEPPE_TRY(content.settings, machine::read_settings(source, "profile " + name));

  if (const machine::SettingsTree* header = content.settings.find("profile")) {
    for (const auto& [key, value] : machine::settings_by_key(*header)) {
      if (!key.empty()) content.values[key] = {value->value(), value->value(), value->line};
    }
    if (const machine::SettingsTree* install = header->find("install"))
      content.values["install"] = {"{}", "{}", install->line};
  }
  std::erase_if(content.settings.children, [](const machine::SettingsTree& block) { return block.name == "profile"; });

  const std::string hidden_text = with_secrets_hidden(machine::write_settings(content.settings));
  STEPPE_TRY(const machine::SettingsTree hidden, machine::read_settings({source.name, hidden_text}, name));
  const auto shown = machine::settings_by_key(hidden);
  for (const auto& [key, value] : machine::settings_by_key(content.settings)) {
    const std::string visible = shown.contains(key) ? shown.at(key)->value() : std::string(machine::kHiddenContent);
    content.values[key] = {value->value(), visible, value->line};
  }
  return content;
}

Result<Document> parse_profile(const hcl::Source& source) {
  Result<Document> document = read_profile(source);
  if (!document.ok()) return without_quoted_secrets(document.error());
  return document;
}

std::string name_in(const hcl::Source& source) {
  hcl::Diagnostics ignored;  // parse_profile() reports them.
  const hcl::Body top = hcl::parse_body(source, ignored);
  const auto header = std::ranges::find(top.blocks, "profile", &hcl::Block::type);
  return header == top.blocks.end() || header->labels.empty() ? "" : header->labels[0].text;
}

std::string with_secrets_hidden(const std::string& text) {
  return machine::hide_secret_settings(machine::hide_secrets(text));
}

Result<std::string> with_secrets_restored(const std::string& text, const std::string& known) {
  hcl::Diagnostics ignored;  // The `profile` block is no part of a machine's document.
  STEPPE_TRY(const std::string restored, machine::restore_secret_settings(text, known));
  return machine::restore_secrets(restored, machine::read_machine_config("known", known, ignored).files);
}

}  // namespace steppe::profiles
