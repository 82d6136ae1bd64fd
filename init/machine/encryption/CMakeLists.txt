# Encrypted state and data: LUKS2 volumes by cryptsetup, and their key sealed in the TPM.
steppe_room(init/machine/encryption ROOMS init/base init/machine init/machine/storage init/sys/kernel)
