#!/bin/sh
# Creates the tables and the administrator. The installer refuses to run if it finds settings, so this container drops them.
set -eu
rm -f /etc/mediawiki/LocalSettings.php
exec php /usr/share/mediawiki/maintenance/install.php --confpath /tmp --skins Vector \
    --dbserver db --dbname wiki --dbuser wiki --dbpass "$DB_PASSWORD" --pass example-admin-password Wiki Admin
