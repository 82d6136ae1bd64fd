#include "agent/endpoint/harms.h"

#include <format>
#include <set>
#include <utility>

#include "agent/schema/rpc.pb.h"

namespace steppe::endpoint {

Outcome<> require_consent(const schema::WriteRequest& write, const schema::Harms& harms) {
  const std::set<std::string_view> named(write.accept().begin(), write.accept().end());
  schema::HarmRefusal refusal;
  for (const schema::Harm& harm : harms) {
    if (!named.contains(harm.id()) && !named.contains(harm.kind())) *refusal.add_harms() = harm;
  }
  if (refusal.harms().empty()) return {};

  std::string text = "The request is refused, since it does not name the harm that it would do:\n";
  for (const schema::Harm& harm : refusal.harms()) text += std::format("  {} [{}]\n", harm.text(), harm.id());
  text += "To agree, give each name in brackets to the API as ?accept=NAME, or to Steppe's command as -accept NAME.";

  Failure failure(409, Code::kInvalid, std::move(text));
  failure.set_harms(refusal.SerializeAsString());
  return failure;
}

}  // namespace steppe::endpoint
