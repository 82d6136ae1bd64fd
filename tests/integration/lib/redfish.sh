# Gives a site a management controller: the Redfish emulator of sushy-tools. Scripts source this before lib/site.sh,
# because packages can be downloaded only outside the site's network.
# shellcheck disable=SC2154 # lib/site.sh sets the variables
sushy_tools=/cache/stand-ins/sushy-tools-2.2.0
if [ $$ != 1 ] && [ ! -d $sushy_tools ]; then
  unfinished=$(mktemp -du "$sushy_tools.XXXXXX")
  PIP_CERT=${CARGO_HTTP_CAINFO:-} /src/tests/integration/online python3 -m pip install --quiet --root-user-action=ignore \
    --disable-pip-version-check --only-binary :all: --target "$unfinished" sushy-tools==2.2.0 || exit 1
  mv -T "$unfinished" $sushy_tools || rm -rf "$unfinished"
fi

# start_controller DIR: serves $controller with a new certificate. programs/redfish_controller.py describes DIR.
start_controller() {
  controller=https://$gateway:8443
  must openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=controller \
    -keyout "$1/controller.key" -out "$1/controller.crt"
  PYTHONPATH=$sushy_tools /src/tests/integration/programs/redfish_controller.py "$1" "$gateway" 8443 \
    >>"$1/controller.log" 2>&1 &
  controller_pid=$!
  disown
  await curl -fsk "$controller/redfish/v1/"
}
stop_controller() { kill "$controller_pid"; await not curl -sk "$controller/redfish/v1/"; }
