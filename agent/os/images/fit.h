#pragma once

#include <string>
#include <vector>

#include "agent/schema/rollout.pb.h"
#include "init/base/result.h"
#include "init/upgrade/plan.h"

// Whether machines would take an image, judged by the servers before any of them is disturbed. Each machine judges it
// again before it writes a slot.
namespace steppe::images {

// The record of the image in this file, without digest, signer and time. Refuses what is cut, changed since it was
// signed, unsigned, or no image of ours. Blocks.
Result<schema::Image> describe_file(const std::string& path);
// (blocks) The extensions that its manifest names. Its signature is not checked.
Result<std::vector<upgrade::Extension>> extensions_of_file(const std::string& path, const char* arch);

// The name of the image's signer, if that is one of these certificates (DER) or was issued below one; else kDenied.
Result<std::string> trusted_signer(const schema::Image& image, std::vector<std::string> certificates);

// Whether the machine fetches an extension of this name with an image that has one.
bool uses_extension(const schema::MachineReport& machine, const std::string& name);

// Why this machine would not take the image, whoever signed it, and what to do; empty: it would. `use` names the
// extensions that it is to use with the image, where those change. Pure.
std::string refusal_of(const schema::Image& image, const schema::MachineReport& machine, upgrade::Downgrade downgrade,
                       const std::vector<std::string>* use = nullptr);
// Why the machine cannot use these extensions with the image that it runs. `running` is null if that is not published.
std::string extension_refusal(const schema::Image* running, const schema::MachineReport& machine,
                              const std::vector<std::string>& use);

}  // namespace steppe::images
