#!/usr/bin/env bash
# One fixed story of two teams' projects and a nightly job, which ends with the loss of a host (tests/story/README.md).
exec /src/tests/story/run office:shop change-secret:notes deploy:notes rebalance:shop odd-name:shop break:notes verify:notes run-once:notes restore:shop declare:shop image-volume:shop large-file:notes nat-device:notes drain:notes destroy:shop
