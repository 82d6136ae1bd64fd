#!/usr/bin/env python3
"""Adds wordpress:6 and mariadb:11 from Debian's packages to the registry storage of images.py.

Like the public images, they fill an empty volume at their first start, and take their passwords from the environment.
"""

import tarfile
from pathlib import Path

from debian import download, locked
from images import BASE, GROUP, PASSWD, PATH, ROOT, STORAGE, base, make_layer
from storage import add

WORDPRESS = b"""#!/bin/sh
set -e
if [ ! -e /var/www/html/wp-config.php ]; then
  find /usr/share/wordpress -xtype l -delete
  cp -RL /usr/share/wordpress/. /var/www/html
  cp /etc/wp-config.php /var/www/html
  chown -R www-data:www-data /var/www/html
fi
cat /usr/share/php*/*/mysqlnd.ini /usr/share/php*/*/mysqli.ini /usr/share/php*/*/xml.ini /usr/share/php*/*/ctype.ini \\
  >/etc/php.ini
rm -f /tmp/httpd.pid
exec apache2 -f /etc/httpd.conf -DFOREGROUND
"""
APACHE = b"""ServerName localhost
Listen 80
PidFile /tmp/httpd.pid
ErrorLog /dev/stderr
User www-data
Group www-data
Include /etc/apache2/mods-available/mpm_prefork.load
Include /etc/apache2/mods-available/authz_core.load
Include /etc/apache2/mods-available/dir.load
Include /etc/apache2/mods-available/php*.load
Include /etc/apache2/mods-available/php*.conf
PHPIniDir /etc
DocumentRoot /var/www/html
DirectoryIndex index.php
"""
SETTINGS = b"""<?php
foreach (['HOST', 'NAME', 'USER', 'PASSWORD'] as $key) define("DB_$key", getenv("WORDPRESS_DB_$key"));
define('WP_HTTP_BLOCK_EXTERNAL', true);
define('DISABLE_WP_CRON', true);
$table_prefix = 'wp_';
require_once __DIR__ . '/wp-settings.php';
"""
MARIADB = b"""#!/bin/sh
set -e
set -- --no-defaults --user=mysql --datadir=/var/lib/mysql --skip-name-resolve --innodb-log-file-size=8M
if [ ! -d /var/lib/mysql/mysql ]; then
  mariadb-install-db "$@" --skip-test-db
  mariadbd "$@" --bootstrap <<SQL
flush privileges;
create database $MARIADB_DATABASE;
grant all on $MARIADB_DATABASE.* to $MARIADB_USER identified by '$MARIADB_PASSWORD';
SQL
fi
exec mariadbd "$@" --socket=/tmp/mysql.sock
"""


def build(name: str, packages: list[str], volume: str, files: dict[str, bytes]) -> None:
    def fill(tar: tarfile.TarFile) -> None:
        add(tar, "etc/passwd", PASSWD + b"www-data:x:33:33::/var/www:/bin/false\nmysql:x:997:997::/:/bin/false\n")
        add(tar, "etc/group", GROUP + b"www-data:x:33:\nmysql:x:997:\n")
        add(tar, volume[1:] + "/", mode=0o755)
        for path, content in files.items():
            add(tar, path, content, mode=0o755)

    layer = make_layer(fill, sorted(set(download([*BASE, *packages])) - set(download(BASE))))
    STORAGE.image(name, [base(), layer], {"Entrypoint": ["entry"], "Env": [PATH], "Volumes": {volume: {}}})


if __name__ == "__main__":
    recipe, built = Path(__file__).read_bytes(), ROOT / "wordpress.recipe"
    with locked("images"):
        if not built.exists() or built.read_bytes() != recipe:
            build("library/wordpress:6", ["wordpress", "php-xml", "findutils"], "/var/www/html",
                  {"usr/local/bin/entry": WORDPRESS, "etc/httpd.conf": APACHE, "etc/wp-config.php": SETTINGS})
            build("library/mariadb:11", ["mariadb-server", "hostname"], "/var/lib/mysql",
                  {"usr/local/bin/entry": MARIADB})
            built.write_bytes(recipe)
