#include "drivers/api/cuda_requirements.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <format>
#include <random>

namespace steppe::cuda {
namespace {

CardAttributes card_of(const std::string& brand, const std::string& driver, const std::string& version) {
  return [=](std::string_view name) -> std::string {
    if (name == kBrand) return brand;
    if (name == kDriverVersion) return driver;
    return name == kCudaVersion ? version : "8.6";
  };
}

std::string unmet(const std::string& text, const CardAttributes& card = card_of("geforce", "550.163.01", "12.4")) {
  return unmet_requirement({"PATH=/bin", "NVIDIA_REQUIRE_CUDA=" + text}, card);
}

TEST(CudaRequirements, ConditionsCompareVersionsAndBrands) {
  for (const char* met : {"", " ", "cuda>=12.4", "cuda>=12.4.0", "cuda=12.4", "CUDA>9.2", "cuda<12.10", "cuda!=12",
                          "driver>=550,driver<551", "brand=GeForce", "brand!=tesla", "arch>=7.5", "cuda>=13 arch<=8.6",
                          "cuda>=12,,arch=8.6 unread"})
    EXPECT_EQ(unmet(met), "") << met;
  for (const char* text : {"cuda>=12.10", "cuda>12.4", "cuda!=12.4", "driver=550", "brand=tesla", "cuda>=12,arch>=9",
                           "cuda>=13 brand=tesla,driver>=550 "})
    EXPECT_THAT(unmet(text), testing::HasSubstr("the image needs")) << text;
  for (const char* text : {"cuda", "cuda>=", ">=12", "cuda=>12", "cuda>=twelve", "brand<tesla", "memory>=8"})
    EXPECT_THAT(unmet(text), testing::HasSubstr("NVIDIA_REQUIRE_CUDA is no list")) << text;
}

TEST(CudaRequirements, TheAnswerNamesBothDrivers) {
  const std::string cuda_13 = "cuda>=13.0 brand=nvidia,driver>=550,driver<551";
  EXPECT_EQ(unmet(cuda_13),
            "the image needs CUDA 13.0 (NVIDIA's driver 580 or later), and the GPU has CUDA 12.4, driver 550.163.01, "
            "brand geforce, arch 8.6");
  EXPECT_EQ(unmet(cuda_13, card_of("nvidia", "550.163.01", "12.4")), "");
  EXPECT_EQ(unmet(cuda_13, card_of("", "550.163.01", "")), "") << "an older agent publishes neither";
}

TEST(CudaRequirements, ALaterVariableOverridesOrTurnsOff) {
  const CardAttributes card = card_of("geforce", "550.163.01", "12.4");
  const std::string need = "NVIDIA_REQUIRE_CUDA=cuda>=13.0";
  EXPECT_EQ(unmet_requirement({need, "NVIDIA_REQUIRE_CUDA="}, card), "");
  EXPECT_EQ(unmet_requirement({need, "NVIDIA_DISABLE_REQUIRE=True"}, card), "");
  EXPECT_NE(unmet_requirement({need, "NVIDIA_DISABLE_REQUIRE=0"}, card), "");
  EXPECT_NE(unmet_requirement({"NVIDIA_REQUIRE_CUDA=cuda>=12", "NVIDIA_REQUIRE_ARCH=arch>=9"}, card), "");
  EXPECT_EQ(unmet_requirement({"NVIDIA_REQUIRE_JETPACK=csv-mounts=all"}, card), "");
}

TEST(CudaRequirements, AlternativesOfRangesAgreeWithArithmetic) {
  for (unsigned seed = 0; seed < 500; ++seed) {
    std::mt19937 random(seed);
    const auto driver = 540 + random() % 20;
    std::string text;
    bool is_met = false;
    for (auto left = 1 + random() % 4; left > 0; --left) {
      const auto low = 540 + random() % 20, high = low + random() % 4;
      text += std::format("driver>={},driver<{} ", low, high);
      is_met = is_met || (low <= driver && driver < high);
    }
    EXPECT_EQ(unmet(text, card_of("tesla", std::format("{}.{}", driver, random() % 3), "12.4")).empty(), is_met)
        << seed;
  }
}

TEST(CudaCompatibility, OnlyALaterBranchOnADataCentresCard) {
  EXPECT_TRUE(is_newer_library("libcuda.so.580.95.05", "550.163.01"));
  for (const char* file : {"libcuda.so.550.200.01", "libcuda.so.535.1", "libcuda.so.1", "libnvidia-nvvm.so.580.95.05"})
    EXPECT_FALSE(is_newer_library(file, "550.163.01")) << file;

  EXPECT_TRUE(takes_newer_library(card_of("tesla", "550", "12.4")));
  for (const char* brand : {"geforce", "titanrtx", ""})
    EXPECT_FALSE(takes_newer_library(card_of(brand, "550", "12.4")));
}

}  // namespace
}  // namespace steppe::cuda
