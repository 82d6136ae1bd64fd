// Checks that a machine reads every accepted profile as the servers did, and that merging it twice changes nothing.
#include <cstddef>
#include <cstdint>

#include "agent/os/profiles/document.h"
#include "init/base/assert.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace steppe;
  const hcl::Source source{"fuzz.hcl", std::string(reinterpret_cast<const char*>(data), size)};
  (void)profiles::with_secrets_restored(source.text, source.text);
  const Result<profiles::Document> document = profiles::parse_profile(source);
  if (!document.ok()) return 0;

  const machine::SettingsTree& settings = document->content.settings;
  const std::string sent = machine::write_settings(settings, machine::Origins::kAsComments);
  Result<machine::SettingsTree> received = machine::read_settings({"sent", sent}, "");
  STEPPE_ASSERT(received.ok());

  machine::merge_settings(*received, settings);
  STEPPE_ASSERT(machine::write_settings(*received, machine::Origins::kAsComments) == sent);
  return 0;
}
