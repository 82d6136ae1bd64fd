#include "agent/schema/harms.h"

#include <format>
#include <utility>

#include "agent/schema/rpc.pb.h"

namespace steppe::schema {

Harm make_harm(HarmKind kind, std::string_view subject, std::string text) {
  Harm harm;
  harm.set_id(std::format("{}:{}", harm_name(kind), subject));
  harm.set_kind(std::string(harm_name(kind)));
  harm.set_subject(std::string(subject));
  harm.set_text(std::move(text));
  return harm;
}

}  // namespace steppe::schema
