#include "image/spec/module_needs.h"

namespace steppe::spec {
namespace {

constexpr Companions kCompanions[] = {
    // The drivers of PHYs. Without its own, a Broadcom 57780 ends with "No PHY devices".
    {"tg3", "broadcom"},
    {"genet", "mdio_bcm_unimac bcm7xxx broadcom"},
    {"lan78xx", "microchip"},
    {"smsc95xx", "smsc"},
    // An Arc card loads its video firmware (HuC) through the management engine's interface.
    {"i915", "mei_me mei_gsc mei_pxp mei_gsc_proxy"},
    {"xe", "mei_me mei_gsc mei_gsc_proxy mei_lb"},
    // Ciphers, which these ask for by name.
    {"cifs", "ccm cmac ctr gcm ghash_generic"},
    {"mac80211", "ccm cmac ctr gcm ghash_generic"},
    // The other parts of a driver.
    {"ath11k_pci", "qrtr qrtr_mhi michael_mic"},
    {"iwlwifi", "iwldvm iwlmvm iwlmld"},
    {"mlx4_core", "mlx4_en"},
};

constexpr OptionalFirmware family(std::string_view files) {
  return {files, files, "the driver names files for more chips and versions than Debian's package has"};
}

constexpr OptionalFirmware kOptionalFirmware[] = {
    {"amd/amd_sev_*", "", "it only updates what the board has for encrypted guests"},
    {"ast_dp501_fw.bin", "", "it is not in Debian, and only for a DisplayPort transmitter"},
    {"ath9k_htc/*", "htc_*.fw", "the driver falls back to the older version"},
    {"bnx2x/*-7.13.15.0.fw", "bnx2x/*-7.13.21.0.fw", "the driver prefers the newer version"},
    {"isci/*", "", "the driver reads the same parameters from the controller's option ROM"},
    {"ql2*_fw.bin", "", "QLogic's Fibre Channel adapters have their firmware in flash"},
    {"renesas_usb_fw.mem", "", "it is not in Debian, and most of these cards have it in a ROM"},
    family("amdgpu/*"),
    family("ath10k/*"),
    family("brcm/*"),
    family("i915/*"),
    family("iwlwifi-*"),
    family("mediatek/*"),
    family("rtl_bt/*"),
    family("rtl_nic/*"),
    family("rtlwifi/*"),
    family("rtw89/*"),
    family("xe/*"),
};

}  // namespace

std::span<const Companions> module_companions() { return kCompanions; }

std::span<const OptionalFirmware> optional_firmware() { return kOptionalFirmware; }

}  // namespace steppe::spec
