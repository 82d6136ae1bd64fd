# AWS Signature Version 4, for S3 and for finding servers in EC2.
steppe_room(agent/lib/sigv4 ROOMS init/base SYSTEM crypto)
