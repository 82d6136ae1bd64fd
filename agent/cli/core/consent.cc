#include "agent/cli/core/consent.h"

#include <unistd.h>

#include <algorithm>
#include <format>

#include "agent/cli/core/command.h"
#include "agent/cli/core/terminal.h"
#include "agent/schema/rpc.pb.h"
#include "init/base/text.h"

namespace steppe::cli {
namespace {

// Percent-encoding may triple it, and proxies commonly take 8 KiB of request line.
constexpr size_t kMaxNameBytes = 2000;

std::set<std::string> kinds_of(const schema::Harms& harms) {
  std::set<std::string> kinds;
  for (const schema::Harm& harm : harms) kinds.insert(harm.kind());
  return kinds;
}

}  // namespace

Result<Consent> Consent::of_command(const Flags& flags, Yes yes) {
  Consent consent;
  consent.yes_ = yes;
  consent.covers_all_ = yes == Yes::kCounts && (flags.on("yes") || flags.on("y"));

  for (std::string& name : flags.list("accept")) {
    if (!std::ranges::contains(schema::kHarmNames, name.substr(0, name.find(':')))) {
      const std::vector<std::string> kinds(schema::kHarmNames.begin(), schema::kHarmNames.end());
      return Error(Code::kInvalid,
                   std::format("-accept {} names no harm. The kinds are {}", printable(name), join(kinds, ", ")));
    }
    consent.names_.insert(std::move(name));
  }
  return consent;
}

bool Consent::covers(const schema::Harm& harm) const {
  return covers_all_ || names_.contains(harm.kind()) || names_.contains(harm.id());
}

io::Task<Result<>> agree_to(Context& context, schema::Harms harms) {
  Consent& consent = context.consent();
  std::erase_if(harms, [&](const schema::Harm& harm) { return consent.agreed_.contains(harm.id()); });
  if (harms.empty()) co_return Result<>();
  context.ui().warn(describe_harms(harms));

  schema::Harms unnamed = harms;
  std::erase_if(unnamed, [&](const schema::Harm& harm) { return consent.covers(harm); });
  if (!unnamed.empty() && !(is_terminal(STDIN_FILENO) && is_terminal(STDOUT_FILENO))) {
    std::string flags = consent.yes_ == Consent::Yes::kCounts ? " -yes, or" : "";
    for (const std::string& kind : kinds_of(unnamed)) flags += " -accept " + printable(kind);
    co_return Error(Code::kDenied, "refused, since nobody has agreed to that harm. To agree, add" + flags);
  }
  if (unnamed.empty()) {
    context.ui().warn("The command's flags agree to that.");
  } else {
    STEPPE_CO_TRY(const bool agrees, co_await confirm(context, "Go on?"));
    if (!agrees) co_return Error(Code::kDenied, "refused, since you have not agreed to that harm");
  }

  for (const schema::Harm& harm : harms) consent.agreed_.insert(harm.id());
  co_return Result<>();
}

std::string describe_harms(const schema::Harms& harms) {
  std::string text = harms.empty() ? "" : "This does harm:";
  for (const schema::Harm& harm : harms)
    text += std::format("\n  {} [{}]", printable(harm.text()), printable(harm.id()));
  return text;
}

schema::Harms harms_of_refusal(const http::Response& response) {
  schema::HarmRefusal refusal;
  if (response.status != 409 || !read_answer(response.body, &refusal).ok()) return {};
  return {refusal.harms().begin(), refusal.harms().end()};
}

std::vector<std::string> names_for_request(const schema::Harms& harms) {
  std::vector<std::string> ids;
  size_t bytes = 0;
  for (const schema::Harm& harm : harms) bytes += ids.emplace_back(harm.id()).size();
  if (bytes <= kMaxNameBytes) return ids;

  const std::set<std::string> kinds = kinds_of(harms);
  return {kinds.begin(), kinds.end()};
}

}  // namespace steppe::cli
