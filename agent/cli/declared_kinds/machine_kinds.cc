// The channel, network boot, and how machines are switched on.
#include <algorithm>
#include <format>

#include "agent/cli/declared_kinds/api_kind.h"

namespace steppe::cli::declared::kinds {
namespace {

// The key in force, which the channel may have rotated, is in its signed statements. They follow from the first key.
Json channel_of(const Json& record) { return json_with("Settings", at(record, "Settings")); }

Result<> validate_channel(Json& channel) {
  if (at(channel, "Settings.Policy").text() == "rollout" || entries_at(channel, "Settings.Rollout").empty()) return {};
  return {Code::kInvalid, R"(a rollout block needs policy = "rollout")"};
}

Step check_channel(Session&, Change& change) {
  if (change.action != Action::kNone && at(declaration(change.wanted), "Settings.Policy").text() == "rollout")
    change.effects.emplace_back("reboots machines whenever the channel has a newer image");
  co_return Result<>();
}

constexpr ApiKind kChannel{
    .name = "channel",
    .stage = Stage::kMachines,
    .block = "channel",
    .list = "/v1/channel",
    .rows = "Channel",
    .put = "/v1/channel",
    .remove = "/v1/channel",
    .declaration_of = channel_of,
    .validate = validate_channel,
    .check = check_channel,
};

int64_t images_named(const std::string& name, const Json& images) {
  return std::ranges::count_if(images.list().items(), [&](const Json& image) {
    return at(image, "Version").text() == name || at(image, "Digest").text().starts_with(name);
  });
}

io::Task<Result<Rows>> fetch_netboot(Session& session) {
  STEPPE_CO_TRY(const Json status, co_await fetch_json(session, "/v1/netboot"));
  Json out = at(status, "Settings");
  if (is_absent(out)) co_return Rows();

  // Images for two processors may have one version.
  STEPPE_CO_TRY(const Json published, co_await fetch_json(session, "/v1/images"));
  std::vector<std::string> names;
  for (const Json& image : items_at(out, "Images"))
    names.push_back(at(image, images_named(at(image, "Version").text(), published) > 1 ? "Digest" : "Version").text());

  slot(out, "Images") = json_texts(names);
  slot(out, "Offered") = at(status, "Settings.Images");
  slot(out, "HasKey") = at(status, "HasKey");
  if (at(status, "HasConfig").boolean()) slot(out, "Config") = secret_at({"netboot"}, "config");
  co_return Rows{out};
}

std::string enrolment_key_of(const Json& netboot) {
  return at(netboot, "HasKey").boolean()
             ? "The enrolment key of network boot: `steppe netboot key create` makes a new one."
             : "";
}

void align_images(Json& wanted, const Json& live) {
  const std::vector<std::string> names = texts_at(wanted, "Images");
  const auto is_offered = [&](const std::string& name) { return images_named(name, at(live, "Offered")) == 1; };
  if (names.size() == texts_at(live, "Images").size() && std::ranges::all_of(names, is_offered))
    slot(wanted, "Images") = at(live, "Images");
}

Step check_netboot(Session& session, Change& change) {
  if (change.wanted == nullptr || change.action == Action::kNone) co_return Result<>();

  STEPPE_CO_TRY(const Json published, co_await fetch_json(session, "/v1/images"));
  for (const std::string& name : texts_at(declaration(change.wanted), "Images")) {
    if (images_named(name, published) == 0)
      co_return Error(Code::kNotFound, std::format("the cluster lacks the image {}: run `steppe image publish` first; "
                                                   "a release has the file in its .efi.tar",
                                                   name));
  }
  co_return Result<>();
}

constexpr ApiKind kNetboot{
    .name = "network boot",
    .stage = Stage::kMachines,
    .block = "netboot",
    .put = "/v1/netboot",
    .remove = "/v1/netboot",
    .fetch = fetch_netboot,
    .left_out = enrolment_key_of,
    .align = align_images,
    .check = check_netboot,
};

// An approval for one start is no declaration.
Json boot_rule_of(const Json& row) {
  if (at(row, "Verdict").text() == "approved") return {};

  Json out = json_with("Identity", at(row, "Identity"));
  slot(out, "Machine") = at(row, "ID");
  slot(out, "Action").set_text(at(row, "Verdict").text() == "denied" ? "deny" : "allow");
  return out;
}

Result<> validate_boot_rule(Json& rule) {
  if (at(rule, "Action").text() == "allow" || is_absent(at(rule, "Identity"))) return {};
  return {Code::kInvalid, "a machine that is denied has no name, datacenter, pool or class"};
}

constexpr ApiKind kBootRule{
    .name = "netboot machine",
    .stage = Stage::kMachines,
    .block = "netboot_machine",
    .named_by = "Machine",
    .list = "/v1/netboot/machines",
    .rows = "Rules",
    .put = "/v1/netboot/machine/{Machine}/{Action}",
    .remove = "/v1/netboot/machine/{Machine}",
    .declaration_of = boot_rule_of,
    .validate = validate_boot_rule,
};

Json power_of(const Json& row) {
  if (is_absent(at(row, "Control"))) return {};

  Json out = row;
  if (!is_absent(at(row, "Control.Redfish")))
    slot(out, "Password") = secret_at({"power", at(row, "Name").text()}, "password");
  return out;
}

Result<> validate_power(Json& power) {
  const auto has = [&](std::string_view member) { return !is_absent(at(power, member)); };
  if (has("Control.Redfish.URL") && has("Control.Redfish.Username") && has("Password") && !has("Control.Job"))
    return {};
  if (!has("Control.Job.JobID") || has("Control.Redfish") || has("Password"))
    return {Code::kInvalid, "name either a controller with redfish, user and password, or a job"};

  if (!has("Control.Job.Namespace")) slot(power, "Control.Job.Namespace").set_text("default");
  return {};
}

std::vector<Key> job_of_power(const Json& power) {
  return {{"job", at(power, "Control.Job.Namespace").text(), at(power, "Control.Job.JobID").text()}};
}

bool is_same_controller(const Json& wanted, const Json& live) {
  return at(wanted, "Control.Redfish.URL").text() == at(live, "Control.Redfish.URL").text();
}

// The servers find the system and the pin, which hold for that controller alone. A system may be named by its id.
void align_controller(Json& wanted, const Json& live) {
  if (is_absent(at(live, "Control.Redfish")) || !is_same_controller(wanted, live)) return;

  for (const char* member : {"Control.Redfish.System", "Control.Redfish.Pin"}) {
    Json& given = slot(wanted, member);
    if (given.text().empty() || at(live, member).text().ends_with("/Systems/" + given.text())) given = at(live, member);
  }
}

constexpr ApiKind kPower{
    .name = "power control",
    .stage = Stage::kLast,
    .block = "power",
    .named_by = "Name",
    .list = "/v1/power",
    .put = "/v1/power/{Name}",
    .remove = "/v1/power/{Name}",
    .declaration_of = power_of,
    .validate = validate_power,
    .needs = job_of_power,
    .align = align_controller,
    .keeps_secrets = is_same_controller,
};

}  // namespace

std::vector<Kind> machine_kinds() {
  return {kind_of<kChannel>(), kind_of<kBootRule>(), kind_of<kNetboot>(), kind_of<kPower>()};
}

}  // namespace steppe::cli::declared::kinds
