// `service settings`: shows or changes how the names of services are answered.
#include "agent/cli/core/shared_flags.h"
#include "agent/cli/core/show.h"
#include "agent/cli/tenancy/commands.h"
#include "agent/schema/services.pb.h"

namespace steppe::cli {

io::Task<int> service_settings(Context& context, const Flags& flags) {
  static constexpr const char* kPath = "/v1/operator/services";
  if (!flags.words().empty()) co_return misused(context, kNoArguments);

  schema::CatalogSettings settings;
  settings.set_own_names_first(flags.on("own-names-first"));
  const bool changes = flags.given("own-names-first");

  schema::CatalogSettings now;
  Result<> done;
  if (changes) done = co_await context.put_into(kPath, {}, settings, &now);
  else done = co_await context.get_into(kPath, {}, &now);
  if (!done.ok()) co_return fail(context, changes ? "changing the settings" : "reading the settings", done.error());
  if (flags.on("json")) co_return print_json(context, now);

  context.ui().line(key_values({{"Own Names First", show_flag(now.own_names_first())}}));
  co_return 0;
}

}  // namespace steppe::cli
