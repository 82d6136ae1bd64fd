#include "image/spec/module_classes.h"

namespace steppe::spec {
namespace {

using Patterns = std::string_view[];

constexpr Patterns kVirtio = {"virtio",         "virtio_ring",
                              "virtio_pci",     "virtio_mmio",
                              "virtio_blk",     "virtio_scsi",
                              "virtio_net",     "virtio_rng",
                              "virtio_balloon", "virtio_console",
                              "virtio_crypto",  "virtio_input",
                              "virtiofs",       "vmw_vsock_virtio_transport",
                              "qemu_fw_cfg",    "failover",
                              "net_failover"};
constexpr Patterns kStorage = {"nvme",      "nvme_core",  "vmd",        "ahci",         "libahci",    "ata_piix",   "sd_mod",
                               "sr_mod",    "cdrom",      "sg",         "sdhci",        "sdhci_pci",  "sdhci_acpi",
                               "mmc_block", "hv_storvsc", "vmw_pvscsi", "xen_blkfront", "virtio_blk", "virtio_scsi",
                               "dm_mod",    "dm_verity",  "dm_crypt"};
constexpr Patterns kStorageServer = {"megaraid_sas", "mpt3sas", "hpsa",    "smartpqi",
                                     "aacraid",      "arcmsr",  "qla2xxx", "lpfc",     "mpi3mr"};
constexpr Patterns kStorageOld = {"mptspi",   "mptsas",   "sym53c8xx", "isci",        "mvsas",        "sata_nv",     "sata_via",
                                  "sata_sil", "sata_sil24", "pata_amd", "pata_atiixp", "pata_jmicron", "pata_marvell"};
constexpr Patterns kNetMore = {"alx",        "atl1c",  "atl1e",   "sky2", "forcedeth", "atlantic",   "bnx2", "be2net", "asix",
                               "rndis_host", "aqc111", "ixgbevf", "iavf", "igbvf",     "pci_hyperv", "mana"};
constexpr Patterns kNetCommon = {"e1000",        "e1000e",    "igb",       "igc",          "ixgbe",      "r8169",
                                 "realtek",      "8139cp",    "8139too",   "tg3",          "virtio_net", "vmxnet3",
                                 "ena",          "gve",       "hv_netvsc", "xen_netfront", "usbnet",     "r8152",
                                 "ax88179_178a", "cdc_ether", "cdc_ncm"};
constexpr Patterns kNetServer = {"bnxt_en", "i40e", "ice",   "mlx4_en", "mlx5_core",
                                 "bnx2x",   "qede", "cxgb4", "sfc",     "atlantic", "enic"};
constexpr Patterns kUsb = {"xhci_hcd",       "xhci_pci",    "ehci_hcd", "ehci_pci",  "uhci_hcd", "ohci_hcd",
                           "ohci_pci",       "usb_storage", "uas",      "usbhid",    "hid",      "hid_generic",
                           "atkbd",          "i8042",       "usbserial", "cdc_acm",  "ftdi_sio", "cp210x",
                           "pl2303",         "ch341",       "xhci_pci_renesas"};
constexpr Patterns kFs = {"ext4",          "crc32c_generic", "crc32c_intel", "vfat",  "fat",      "nls_cp437",
                          "nls_iso8859_1", "nls_ascii",      "nls_utf8",     "isofs", "squashfs", "overlay",
                          "fuse",          "loop",           "efivarfs",     "dm_verity", "configfs"};
// Those that a device asks for, and softdog, which PID 1 asks for; lpc_ich makes iTCO_wdt's device on older boards. Others (it87_wdt, ipmi_watchdog, ...) nobody would load.
constexpr Patterns kWatchdog = {"iTCO_wdt", "iTCO_vendor_support", "sp5100_tco", "wdat_wdt", "i6300esb", "hpwdt", "softdog", "lpc_ich"};
constexpr Patterns kContainer = {"bridge",       "br_netfilter", "veth",       "8021q",          "bonding",
                                 "vxlan",        "geneve",       "macvlan",    "ipvlan",         "tun",
                                 "wireguard",    "dummy",        "ifb",        "nf_tables",      "nfnetlink",
                                 "nf_conntrack", "nf_conntrack_netlink", "nf_nat",       "nf_reject_ipv4", "nf_reject_ipv6",
                                 // Of nftables what firewalls, NAT and proxies of hosts are made of.
                                 "nft_chain_nat", "nft_compat",  "nft_connlimit", "nft_ct",        "nft_fib*",
                                 "nft_hash",     "nft_limit",    "nft_log",    "nft_masq",       "nft_meta_bridge",
                                 "nft_nat",      "nft_numgen",   "nft_quota",  "nft_redir",      "nft_reject*",
                                 "nft_socket",   "nft_tproxy",
                                 // iptables, over nftables and with its own tables.
                                 "x_tables",     "xt_addrtype",  "xt_comment", "xt_conntrack",   "xt_MASQUERADE",
                                 "xt_mark",      "xt_multiport", "xt_nat",     "xt_tcpudp",      "xt_connmark",
                                 "xt_REDIRECT",  "xt_TCPMSS",    "xt_tcpmss",  "xt_owner",       "xt_state",
                                 "xt_limit",     "xt_hashlimit", "xt_recent",  "xt_connlimit",   "xt_iprange",
                                 "xt_LOG",       "xt_NFLOG",     "xt_NFQUEUE", "xt_NETMAP",      "xt_CT",
                                 "xt_TPROXY",    "xt_socket",    "xt_policy",  "xt_physdev",     "xt_pkttype",
                                 "xt_mac",       "xt_length",    "xt_hl",      "xt_statistic",   "xt_CHECKSUM",
                                 "xt_DSCP",      "xt_set",       "ip_set",     "ip_set_hash_ip", "ip_set_hash_net",
                                 "ip_set_hash_ipport", "ip_set_bitmap_port",   "ip_set_list_set", "nf_log_syslog",
                                 "nfnetlink_log", "nfnetlink_queue", "ip_tables", "ip6_tables",  "iptable_*",
                                 "ip6table_*",   "ipt_REJECT",   "ip6t_REJECT", "ipt_rpfilter",  "ip6t_rpfilter",
                                 "tcp_bbr",      "sch_fq",
                                 "sch_fq_codel", "sch_htb",      "sch_tbf",    "sch_ingress",    "cls_u32",
                                 "cls_bpf",      "cls_matchall", "act_mirred", "vsock",          "vsock_loopback",
                                 "tcp_diag",     "udp_diag",     "inet_diag",  "unix_diag"};
constexpr Patterns kMachine = {"efi_pstore", "dmi_sysfs",         "tpm_tis",      "tpm_crb", "rng_core", "coretemp",
                               "k10temp",    "cpufreq_*",         "intel_rapl_*", "button",   "acpi_cpufreq",
                               "hwmon",      "rtc_cmos",          "evdev",        "vmgenid",  "i2c_i801",
                               "i2c_piix4",  "jitterentropy_rng", "drbg",         "hv_utils",
                               "hyperv_keyboard", "i2c_dev",      "drivetemp",    "ramoops"};
// The memory controllers of the last fifteen years, and the management controller's interface.
constexpr Patterns kHealthServer = {"amd64_edac", "edac_mce_amd", "i7core_edac",  "sb_edac",   "skx_edac",
                                    "i10nm_edac", "ie31200_edac", "igen6_edac",   "pnd2_edac", "ipmi_si",
                                    "ipmi_ssif",  "ipmi_devintf", "acpi_ipmi"};
constexpr Patterns kXfs = {"xfs"};
constexpr Patterns kBtrfs = {"btrfs"};
constexpr Patterns kDisplay = {"virtio_gpu",     "simpledrm",        "bochs", "drm",
                               "drm_kms_helper", "drm_shmem_helper", "ast",   "mgag200"};
constexpr Patterns kCrypto = {"aesni_intel",      "sha256_ssse3", "sha512_ssse3", "ghash_clmulni_intel",
                              "crct10dif_pclmul", "crc32_pclmul", "cryptd",       "xts",
                              "gf128mul"};

// Of arm64. What is built into that kernel (TPM, buttons, most clocks, the PCI bridge of a Raspberry Pi) is not named.
constexpr Patterns kWatchdogArm = {"sbsa_gwdt", "arm_smc_wdt", "sp805_wdt", "dw_wdt", "bcm2835_wdt", "wdat_wdt", "i6300esb", "softdog"};
constexpr Patterns kMachineArm = {"efi_pstore", "arm_smccc_trng", "cppc_cpufreq", "cpufreq_*", "evdev", "gpio_keys", "hv_utils", "i2c_dev", "drivetemp",
                                  "ipmi_si",    "ipmi_ssif",      "ipmi_devintf", "acpi_ipmi", "ramoops"};
constexpr Patterns kCryptoArm = {"aes_ce_cipher", "aes_ce_blk",  "aes_ce_ccm",   "aes_neon_blk", "sha1_ce",      "sha2_ce",    "sha256_arm64",
                                 "sha512_ce",     "ghash_ce",    "crct10dif_ce", "polyval_ce",   "xts",          "gf128mul"};
constexpr Patterns kBoards = {"sdhci_iproc",     "bcm2835",          "genet",
                              "smsc95xx",        "lan78xx",          "dwc2",            "xhci_plat_hcd",   "phy_generic",  "reset_raspberrypi",
                              "bcm2711_thermal", "bcm2835_thermal",  "bcm2835_rng",     "iproc_rng200",    "i2c_bcm2835",  "raspberrypi_cpufreq",
                              "nvmem_rmem",      "fixed",            "gpio_regulator",  "spi_bcm2835",
                              "pwm_bcm2835",     "spidev",           "pwm_fan",         "pwm_raspberrypi_poe"};
constexpr Patterns kPi5 = {"sdhci_brcmstb", "gpio_brcmstb", "pinctrl_brcmstb_bcm2712", "irq_bcm2712_mip", "rp1_pci",
                           "clk_rp1",       "pinctrl_rp1",  "macb",                    "dwc3",            "i2c_designware_platform"};
// With the clocks, regulators, pins and PHYs for which their controllers wait.
constexpr Patterns kMoreBoards = {
    "ehci_platform", "ohci_platform", "dwc2", "dwc3", "dwc3_of_simple", "xhci_plat_hcd", "onboard_usb_dev", "extcon_usb_gpio", "fixed",
    "gpio_regulator", "pwm_regulator", "fan53555", "mp8859", "clk_pwm", "gpio_syscon", "dw_wdt", "pl330", "rtc_hym8563",
    "realtek", "motorcomm", "micrel", "dp83867", "icplus",
    // Rockchip
    "dw_mmc_rockchip", "sdhci_of_dwcmshc", "sdhci_of_arasan", "ahci_dwc", "dwmac_rk", "rockchip", "gpio_rockchip", "i2c_rk3x",
    "spi_rockchip", "pwm_rockchip", "rk808_regulator", "io_domain", "rockchip_thermal", "rockchip_rng", "nvmem_rockchip_*",
    "phy_rockchip_emmc", "phy_rockchip_inno_usb2", "phy_rockchip_naneng_combphy", "phy_rockchip_pcie", "phy_rockchip_snps_pcie3",
    "phy_rockchip_typec", "phy_rockchip_usbdp",
    // Allwinner
    "sunxi_mmc", "dwmac_sun8i", "dwmac_sun55i", "sunxi", "phy_sun4i_usb", "phy_sun50i_usb3", "i2c_mv64xxx", "sun6i_dma", "axp20x_i2c",
    "axp20x_rsb", "axp20x_regulator", "axp20x_usb_power", "axp20x_adc", "pinctrl_axp209", "nvmem_sunxi_sid", "sunxi_wdt", "sun8i_thermal",
    "sun50i_cpufreq_nvmem",
    // Amlogic
    "meson_gx_mmc", "dwmac_meson8b", "mdio_mux_meson_*", "meson_gxl", "dwc3_meson_g12a", "phy_meson8b_usb2", "pci_meson", "i2c_meson",
    "pwm_meson", "nvmem_meson_efuse", "meson_gxbb_wdt", "meson_rng"};

constexpr ModuleClass kClasses[] = {
    {"virtio", "devices of virtual machines", kVirtio},
    {"storage", "NVMe, SATA, SD cards, disks of virtual machines, device mapper", kStorage},
    {"storage-server", "SAS and RAID controllers, Fibre Channel", kStorageServer},
    {"storage-old", "SCSI, SATA and IDE controllers of old PCs and of hypervisors", kStorageOld},
    {"net-more", "network cards of old desktops and servers, more USB adapters, SR-IOV guests", kNetMore},
    {"net-common", "network cards of desktops, small servers, clouds, and by USB", kNetCommon},
    {"net-server", "network cards of 25 Gbit/s and more", kNetServer},
    {"usb", "controllers, sticks, keyboards, serial adapters", kUsb},
    {"fs", "file systems, with loop and verity", kFs},
    {"xfs", "one more file system, five megabytes of it", kXfs},
    {"btrfs", "one more file system", kBtrfs},
    {"watchdog", "hardware watchdogs, and softdog for machines without one", kWatchdog},
    {"container", "bridges, tunnels, packet filter, traffic control", kContainer},
    {"machine", "firmware, sensors, TPM, clock, requests of Hyper-V", kMachine},
    {"health-server", "counters of ECC errors, and IPMI", kHealthServer},
    {"display", "a console on a screen", kDisplay},
    {"crypto", "the processor's instructions for ciphers and digests", kCrypto},
    {"watchdog-arm", "hardware watchdogs of arm64, and softdog", kWatchdogArm},
    {"machine-arm", "firmware, chance, clock speed and buttons of arm64, requests of Hyper-V", kMachineArm},
    {"crypto-arm", "instructions of arm64 for ciphers and digests", kCryptoArm},
    {"boards", "Raspberry Pi: cards, network, USB, sensors, the PoE HAT's fan", kBoards},
    {"more-boards", "Rockchip, Allwinner and Amlogic: cards, network, USB, sensors, watchdogs", kMoreBoards},
    {"pi5", "Raspberry Pi 5: its SD controller and the RP1 with network and USB", kPi5},
};

}  // namespace

std::span<const ModuleClass> module_classes() { return kClasses; }

const ModuleClass* find_module_class(std::string_view name) {
  for (const ModuleClass& one : kClasses) {
    if (one.name == name) return &one;
  }
  return nullptr;
}

}  // namespace steppe::spec
