#!/usr/bin/env bash
# (long) A jar and a tiny guest as jobs, and artifacts from git and S3.
images=busybox packages=openjdk-21-jre-headless packages_in=java
. "$(dirname "$0")/../lib/container.sh"
jdk=$(echo /cache/stand-ins/java/usr/lib/jvm/java-21-openjdk-*)
# Its configuration is in /etc, where a package that is only unpacked does not have it.
cp -a "$jdk" "$work/jdk"
find "$work/jdk" -type l -lname '/etc/*' | while read -r link; do cp --remove-destination "/cache/stand-ins/java$(readlink "$link")" "$link" 2>/dev/null; done
mount --bind "$work/jdk" /mnt  # a task has a /tmp of its own
export PATH=/mnt/bin:$PATH
configure
printf 'plugin "qemu" {\n  config { args_allowlist = ["-kernel", "-initrd", "-append", "-no-reboot"] }\n}\n' >>"$work/agent.hcl"
start_node; start_files
files=http://127.0.0.1:$((port + 1))
attributes() { steppe node status -self -verbose; }
artifact() { printf 'artifact {\nsource = "%s"\n%s\n}\n' "$1" "${2:-}"; }

cat >"$work/Hello.java" <<'JAVA'
public class Hello {
  public static void main(String[] words) throws Exception {
    Runtime.getRuntime().addShutdownHook(new Thread(() -> System.out.println("goodbye")));
    System.out.println(String.join(" ", System.getProperty("greeting"), words[0], System.getProperty("user.name")));
    if (words.length > 1) Thread.sleep(600000);
  }
}
JAVA
(cd "$work" && java -m jdk.compiler/com.sun.tools.javac.Main Hello.java && java -m jdk.jartool/sun.tools.jar.Main cfe www/hello.jar Hello Hello.class) || bad "the jar is built"
expect_text "the node knows its Java" '^driver.java.version += 21\.' attributes
driver=java job jar 'jar_path = "local/hello.jar"
  jvm_options = ["-Dgreeting=hello", "-Xmx32m"]
  args = ["jar", "stay"]' "$(artifact "$files/hello.jar")"
prints "a jar runs, as nobody" jar '^hello jar nobody$'
driver=java job class 'class = "Hello"
  class_path = "${NOMAD_TASK_DIR}/hello.jar"
  jvm_options = ["-Dgreeting=hi"]
  args = ["class"]' "$(artifact "$files/hello.jar")"
prints "so does a class" class '^hi class nobody$'
driver=java job neither 'args = ["x"]'
fails "a task needs one of them" neither 'jar_path.* or class must be specified'

# A boot sector: it greets on the serial line, waits for the power button (PWRBTN_STS of the PIIX4's ACPI registers at
# 0x600), says so and powers off. It prints with interrupts off, since the BIOS flushes its own text from the timer's.
cat >"$work/boot.s" <<'ASM'
.code16
  xor %ax, %ax
  mov %ax, %ds
  mov $0x602, %dx
  mov $0x100, %ax
  out %ax, %dx
  mov $0x7c00 + up - start, %si
  call say
  mov $0x600, %dx
1: hlt
  in %dx, %ax
  test $0x100, %ax
  jz 1b
  mov $0x7c00 + down - start, %si
  call say
  mov $0x604, %dx
  mov $0x2000, %ax
  out %ax, %dx
say: cli
  mov $0x3f8, %dx
2: lodsb
  out %al, %dx
  cmp $'\n', %al
  jne 2b
  sti
  ret
up: .ascii "guest is up\n"
down: .ascii "guest shuts down\n"
.org 510
.word 0xaa55
ASM
sed -i '1a start:' "$work/boot.s"
clang-19 --target=i386-linux -c "$work/boot.s" -o "$work/boot.o" && llvm-objcopy-19 -O binary -j .text "$work/boot.o" "$work/www/tiny.img" || bad "the guest is built"
truncate -s 1M "$work/www/tiny.img"
expect_text "the node knows its QEMU" '^driver.qemu.version += [0-9]+\.' attributes
driver=qemu job guest 'image_path = "local/tiny.img"
  accelerator = "tcg"
  graceful_shutdown = true
  port_map { ssh = 22 }' "$(artifact "$files/tiny.img")
  kill_timeout = \"30s\"" 'network {
  port "ssh" {}
}'
prints "a guest boots" guest 'guest is up'
expect_text "QEMU listens on its mapped port" qemu ss -Hltnp "sport = $(port_of guest)"
kill_agent; start_node
until_text "the next agent takes both over" '^running running$' sh -c "echo \$(curl -s $STEPPE_ADDR/v1/allocations | jq -r '.[] | select(.JobID == \"jar\" or .JobID == \"guest\") | .ClientStatus')"
steppe job stop -detach guest >/dev/null; steppe job stop -detach jar >/dev/null
prints "stopping presses the guest's power button" guest 'guest shuts down'
until_text "and it powers off by itself" 'Terminated: Exit Code: 0' events_of guest
prints "the JVM runs its shutdown hooks" jar '^goodbye$'
driver=qemu job top 'image_path = "tiny.img"
  accelerator = "tcg"' "artifact {
    source      = \"$files/tiny.img\"
    destination = \".\"
  }"
prints "an image may lie at the top of the task's directory" top 'guest is up'
steppe job stop -detach top >/dev/null
driver=qemu job outside 'image_path = "/var/lib/images/a.img"'
fails "an image of the host needs image_paths" outside 'is not in local/'
driver=qemu job args 'image_path = "local/a"
  args = ["-cdrom", "x"]'
fails "args_allowlist holds" args "has -cdrom, which is not in this node's args_allowlist"

show() { driver='exec' job "$1" 'command = "/bin/sh"
  args = ["-c", "cd /local/got; echo got $(ls -A) $(cat $(ls))"]' "$(artifact "$2" "destination = \"local/got\"
  ${3:-}")"; }
repo=$work/repos/site
git() { command git -c user.name=test -c user.email=test@example.org -c init.defaultBranch=main "$@"; }
mkdir -p "$repo/docs"; echo one >"$repo/docs/page"
(cd "$repo" && git init -q && git add . && git commit -qm one && git tag v1 && echo two >docs/page && git commit -qam two && git update-server-info)
command git daemon --export-all --base-path="$work/repos" --listen=127.0.0.1 --port=9418 & started+=($!)
ln -s "$repo/.git" "$work/www/site.git"
until_text "git is served" HEAD git -C "$repo" ls-remote git://127.0.0.1/site >/dev/null
show clone git://127.0.0.1/site
prints "a repository is cloned" clone '^got .git docs$'
show tag "git::$files/site.git//docs" 'options { ref = "v1" }'
prints "a directory of a tag, over HTTP" tag '^got .steppe-files page one$'
show shallow 'git::git://127.0.0.1/site//docs?depth=1&ref=main'
prints "a shallow clone" shallow '^got .steppe-files page two$'
show lost git://127.0.0.1/site 'options { ref = "v9" }'
fails "a ref that is not there is named" lost 'git checkout failed: .*v9'

minio=${STEPPE_MINIO:-/cache/minio}
if [ -x "$minio" ]; then
  MINIO_UPDATE=off MINIO_BROWSER=off MINIO_ROOT_USER=someone MINIO_ROOT_PASSWORD=open/sesame HOME=$work "$minio" server --address 127.0.0.1:9000 "$work/s3" >"$work/minio.log" 2>&1 & started+=($!)
  put() { curl -s -o /dev/null -w '%{http_code}' --aws-sigv4 aws:amz:us-east-1:s3 -u someone:open/sesame -X PUT "${@:2}" "http://127.0.0.1:9000/$1"; }
  until_text "a bucket is made" 200 put bucket
  put 'bucket/a%20note' -d stored >/dev/null
  show object 's3::http://127.0.0.1:9000/bucket/a%20note?aws_access_key_id=someone' 'options { aws_access_key_secret = "open/sesame" }'
  until_text "an object comes from S3" '^stored$' steppe alloc fs "$(alloc_of object)" 't/local/got/a note'
  show denied s3::http://127.0.0.1:9000/bucket/a%20note
  fails "and not without its key" denied '403'
else
  echo "SKIPPED artifacts from S3: no MinIO at STEPPE_MINIO or /cache/minio"
fi
end_test
