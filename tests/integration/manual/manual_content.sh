#!/usr/bin/env bash
# By the manual's commands, a program and an image go into the cluster and run.
. "$(dirname "$0")/../lib/site.sh"
. /src/tests/integration/lib/manual.sh
. /src/tests/integration/lib/content.sh
form_cluster s1
make_program hello 1
rm hello.nomad.hcl # It is a link to another example.
block content 'job "hello"' >hello.nomad.hcl
example content 'steppe job run hello' ''
until_text "the program runs" '^version 1$' versions_of hello

make_image layout 2
tar -C layout -cf shop.tar .
example content 'container image push' ''
content_job shop docker "$(block content 'image = "steppe.internal' | grep image)"
must steppe job run shop.hcl
until_text "the image runs" '^version 2$' versions_of shop
example content 'steppe content list' ''
end_test
