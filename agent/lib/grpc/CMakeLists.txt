# Unary gRPC calls, for CSI plugins and health checks.
steppe_room(agent/lib/grpc ROOMS init/base init/io SYSTEM nghttp2)
