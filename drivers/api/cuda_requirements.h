#pragma once

#include <functional>
#include <string>
#include <string_view>
#include <vector>

// The variables NVIDIA_REQUIRE_*, as NVIDIA's container toolkit defines them. All of them must hold. In one, spaces
// separate alternatives, and commas the conditions of an alternative:
//
//   cuda>=13.0 brand=tesla,driver>=550,driver<551
//
// Pure, and any bytes are safe to read.
namespace steppe::cuda {

// The attributes of a card that conditions are about.
inline constexpr const char* kCudaVersion = "cuda_version";
inline constexpr const char* kDriverVersion = "driver_version";
inline constexpr const char* kComputeCapability = "compute_capability";
inline constexpr const char* kBrand = "brand";

// Returns an attribute as text. One that is "" is unknown, and fails no condition.
using CardAttributes = std::function<std::string(std::string_view name)>;

// Whether the variable is one of NVIDIA_REQUIRE_*, or NVIDIA_DISABLE_REQUIRE, which turns them off.
bool is_requirement(std::string_view name);
// Returns the entries of `env`, each NAME=VALUE, that is_requirement() chooses.
std::vector<std::string> requirements_in(const std::vector<std::string>& env);

// Returns what the image needs and what the card has instead, or "" if the card serves. Of two entries of `env` with
// one name, the later counts.
std::string unmet_requirement(const std::vector<std::string>& env, const CardAttributes& card);

// An image may bring a newer libcuda than the node's, which only works on some cards. For those the node sets this
// variable to its driver's version, and the container's runtime links the folder if the image's library is newer.
inline constexpr const char* kCompatibilityVariable = "STEPPE_CUDA_COMPAT_ABOVE";
inline constexpr const char* kCompatibilityLink = "/usr/local/nvidia/compat";
bool takes_newer_library(const CardAttributes& card);
// Whether `file` is libcuda.so.VERSION, of a later branch than `driver`.
bool is_newer_library(std::string_view file, std::string_view driver);

}  // namespace steppe::cuda
