steppe_room(image/spec ROOMS init/base init/boot init/hcl init/machine/hardening TEST_ROOMS init/io tests/reference)
