# Unary gRPC calls, for CSI plugins and health checks.
steppe_room(agent/lib/grpc ROOMS agent/lib/url init/base init/io SYSTEM nghttp2)
