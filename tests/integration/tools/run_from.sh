#!/usr/bin/env bash
# `tools/run --from` takes only what the site's key has signed. The site has the layout of tools/release, and tiny files.
. "$(dirname "$0")/../lib/agent.sh"
start_files
cd "$work" || exit 1
top=steppe_1.2.3_linux_amd64
url=http://127.0.0.1:$((port + 1))

mkdir -p www/{channel,1.2.3} $top/bin
for key in ours other; do
  openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=$key -keyout $key.key -out $key.crt 2>/dev/null
done
cp ours.crt www/channel/channel.crt
echo 1.2.3 >www/latest
echo program >$top/bin/steppe
echo example >hello-service
tar -czf www/1.2.3/$top.tar.gz $top
tar -czf www/1.2.3/steppe-example.tar.gz hello-service
echo disk | xz >www/1.2.3/steppe-1.2.3-amd64.img.xz
list_files() (cd www/1.2.3 && sha256sum steppe* >SHA256SUMS)
list_files
openssl dgst -sha256 -sign ours.key -out www/1.2.3/SHA256SUMS{.sig,}

take() {
  rm -rf run
  STEPPE_RUN_STATE=run no_proxy='*' bash -uc '. /src/tools/demo/processes.sh; . /src/tools/demo/site.sh
    sdk() { "$@"; }
    take_programs "$0"
    take_image "$0"
    cat $tree/portable/steppe $tree/bin/hello-service run/image/*.raw | xargs' "$1"
}
expect_text "a folder gives the programs and the disk" '^program example disk$' take www
STEPPE_SITE_KEY=ours.crt until_text "so does a URL" '^program example disk$' take "$url"
refused "plain HTTP needs the publisher's key" 'set STEPPE_SITE_KEY' take "$url"
STEPPE_SITE_KEY=other.crt refused "another publisher's site is refused" 'not signed by other.crt' take www
refused "and a folder that is no site" 'has no latest' take $top

echo changed | xz >www/1.2.3/steppe-1.2.3-amd64.img.xz
refused "a changed image is refused" 'img.xz of www does not have its signed checksum' take www
list_files
refused "also with a new list of checksums" 'are not signed' take www
echo ../1.2.3 >www/latest
refused "a version is no path" 'does not hold a version' take www
end_test
