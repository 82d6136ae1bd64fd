#!/usr/bin/env bash
# Commands read what Windows saves, damage no value, repeat no secret, and send no control character to the terminal.
# shellcheck disable=SC2016 # jobs expand their own variables
. "$(dirname "$0")/../lib/site.sh"
. /src/tests/integration/lib/site_jobs.sh
form_cluster s1

as_utf16() { printf '\xff\xfe'; sed 's/$/\r/' | iconv -f UTF-8 -t UTF-16LE; }
# takes TEXT COMMAND...: the command reads the text in UTF-16, and with a byte order mark.
takes() {
  as_utf16 <<<"$1" >in.hcl
  expect "${*:2} reads UTF-16" steppe "${@:2}"
  printf '\xef\xbb\xbf%s\r\n' "$1" >in.hcl
  expect "and a byte order mark" steppe "${@:2}"
}
# hides NAME PATTERN COMMAND...: the command fails with the pattern, and without the secret.
hides() {
  "${@:3}" >said 2>&1 && bad "$1: it succeeds"
  expect_text "$1" "$2" cat said
  expect "without the secret" not grep Sesame said
}

job_file report exec "$(shell 'echo all is well')"
takes "$(cat report.hcl)" job validate in.hcl
takes "$(steppe job run -output report.hcl)" job validate -json in.hcl
takes 'other = 1' job validate -hcl2-strict=false -var-file in.hcl report.hcl
as_utf16 <<<"grün" >wide.txt
job_file included exec "$(shell true)" 'meta { a = file("wide.txt") }'
expect_text "so does file()" '"a": "grün' steppe job run -output included.hcl
takes 'node { policy = "read" }' acl policy apply readers in.hcl
takes 'name = "blue"' namespace apply in.hcl
takes 'node_pool "blue" {}' node pool apply in.hcl
takes 'items { a = "b" }' var put -force whole @in.hcl
takes 'version = 1' machine validate in.hcl
takes $'data_dir = "/var/lib/x"\nserver { enabled = true }' config validate in.hcl
takes 'services: {web: {image: busybox}}' compose convert -p text -f in.hcl
takes "$(steppe cluster ca show)" node status -ca-cert in.hcl
printf 'node { policy = "read" }\n# gr\xfcn\n' >in.hcl
expect_text "another encoding is refused with its line" 'in.hcl: line 2 is not text in UTF-8' steppe acl policy apply readers in.hcl
expect_text "a no-break space is named" 'no-break' steppe fmt - <<<$'a\xc2\xa0= 1'

token=$(steppe acl token create -type management -t '{{.SecretID}}')
for pasted in "$token"$'\r\n' $'\xef\xbb\xbf'"$token" " \"$token\" "; do
  expect_text "a pasted token is taken" "$token" steppe acl token self -token "$pasted"
done
expect_text "a line break inside is named" 'the token has a line break' steppe node status -token "$token"$'\nx'
expect_text "no header is sent with one" 'header X-A has a line break' steppe operator api -H $'X-A: a\nb' /v1/jobs

printf ' a\r\n\033[2J\177\302\233\n' >value
must steppe var put exact v=@value
expect "a value is stored and printed unchanged" cmp value <(steppe var get -item v exact)
expect "also in JSON" cmp value <(steppe var get -out json exact | jq -j .Items.v)
expect_text "but not to a terminal" '\\x1b\[2J' python3 -c 'import pty, sys; pty.spawn(sys.argv[1:])' "$bin/steppe" var get -item v exact </dev/null
printf '\x89PNG' >binary
expect_text "binary data is refused, not damaged" base64 steppe var put binary v=@binary
expect_text "also as an argument" base64 steppe var put binary $'v=gr\xfcn'
expect_text "or as an option" 'description is not text' steppe namespace apply -description $'gr\xfcn' green
must steppe acl policy apply noisy - <<<$'# \033]0;title\007\nnode { policy = "read" }'
expect_text "stored text is filtered" '# \\x1b\]0;title\\x07' steppe acl policy info noisy
expect_text "and so are errors" 'a\\x1b\[2J' steppe job status $'a\033[2J'

hides "an item without its equals sign" 'argument 2' steppe var put db Sesame
hides "a value that begins with @" 'write \\@' steppe var put db password=@Sesame
hides "a token in place of its file" 'needs a readable file' steppe acl bootstrap Sesame
echo 'items { db = Sesame }' >in.hcl
hides "a variable's file" 'in.hcl:1.*double quotes' steppe var put db @in.hcl
job_file quotes exec "$(shell true)" 'env { DB_PASSWORD = Sesame! }'
hides "a job" 'quotes.hcl:[0-9]' steppe job validate quotes.hcl
echo 'variable "db_password" { type = number }' | cat - report.hcl >in.hcl
hides "an input variable" 'a number is required' steppe job validate -var db_password=Sesame in.hcl
share() { printf 'profile "p" {}\nagent {\nclient {\nmount "d" {\nsmb = "//nas/d"\n%s\n}\n}\n}\n' "$1" >in.hcl; }
share 'password = Sesame'
hides "a profile" 'in.hcl:6.*double quotes' steppe machine profile plan in.hcl
share 'options = ["vers=3,password=Sesame"]'
hides "a mount's options" 'keys `username` and `password`' steppe machine profile plan in.hcl

sed -i '1a type = "batch"\nparameterized {}' report.hcl
must steppe job run report.hcl
must steppe job dispatch -detach report
until_text "a job's logs are those of its latest run" 'all is well' steppe alloc logs -job report
expect_text "a job's name without -job gets a hint" 'put -job before' steppe logs report
expect_text "node meta read takes -node" 'All Meta' steppe node meta read -node s1
end_test
