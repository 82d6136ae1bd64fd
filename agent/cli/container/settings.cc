// `container settings`: shows or changes how the cluster treats images.
#include "agent/cli/container/commands.h"
#include "agent/cli/core/shared_flags.h"
#include "agent/cli/core/show.h"
#include "agent/schema/containers.pb.h"
#include "init/base/byte_size.h"

namespace steppe::cli {

io::Task<int> container_settings(Context& context, const Flags& flags) {
  static constexpr const char* kPath = "/v1/operator/containers";
  static constexpr uint64_t kMebibyte = 1 << 20;
  if (!flags.words().empty()) co_return misused(context, kNoArguments);

  schema::ContainerSettingsRequest request;
  if (flags.given("pin-images")) request.set_pin_images(flags.on("pin-images"));
  if (flags.given("kept-pulls")) {
    const Result<Bytes> size = parse_byte_size(flags.text("kept-pulls"));
    if (!size.ok()) co_return fail(context, "parsing -kept-pulls", size.error());
    if (size->count > 0 && size->count < kMebibyte)
      co_return usage(context, "-kept-pulls must be 0, or at least 1MiB: give a unit, as in 5GiB");
    request.set_kept_pulls_mb(size->count / kMebibyte);
  }

  schema::ContainerSettingsReply reply;
  const bool changes = request.has_pin_images() || request.has_kept_pulls_mb();
  Result<> done;
  if (changes) done = co_await context.put_into(kPath, {}, request, &reply);
  else done = co_await context.get_into(kPath, {}, &reply);
  if (!done.ok()) co_return fail(context, changes ? "changing the settings" : "reading the settings", done.error());
  if (flags.on("json")) co_return print_json(context, reply);

  context.ui().line(key_values(
      {{"Pin Images", show_flag(reply.pin_images())}, {"Kept Pulls", size_text(reply.kept_pulls_mb() * kMebibyte)}}));
  co_return 0;
}

}  // namespace steppe::cli
