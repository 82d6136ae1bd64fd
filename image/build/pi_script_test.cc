#include "image/build/pi_script.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>

namespace steppe::build {
namespace {

std::string with_zeros(std::string text) {
  std::ranges::replace(text, '|', '\0');
  return text;
}

TEST(UnattendedLoader, ChangesTheDefaultsAndMovesNothingElse) {
  const std::string debian = with_zeros(
      "code|bootcmd=bootflow scan|bootdelay=2|board=rpi|boot_targets=mmc usb pxe dhcp|stdin=serial,usbkbd|a=b||data");
  EXPECT_EQ(unattended_loader(debian).value(),
            with_zeros("code|bootcmd=bootflow scan;reset|bootdelay=-2|board=rpi|boot_targets=mmc usb|stdin=nulldev|a=b"
                       "||||||||||data"));
}

TEST(UnattendedLoader, RefusesOtherDefaults) {
  EXPECT_FALSE(unattended_loader("no loader").ok());
  EXPECT_THAT(unattended_loader(with_zeros("bootcmd=bootflow scan|bootdelay=3||")).error().message(),
              testing::HasSubstr("bootdelay=2"));
}

}  // namespace
}  // namespace steppe::build
