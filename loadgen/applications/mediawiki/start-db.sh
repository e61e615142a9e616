#!/bin/sh
# Starts MariaDB. The first start creates the database and the user that the MARIADB_* variables name.
set -eu
install -d -o mysql -g mysql /run/mysqld /var/lib/mysql
if [ ! -d /var/lib/mysql/mysql ]; then
    cat > /tmp/init.sql <<SQL
FLUSH PRIVILEGES;
ALTER USER root@localhost IDENTIFIED VIA unix_socket OR mysql_native_password USING PASSWORD('$MARIADB_ROOT_PASSWORD');
CREATE DATABASE $MARIADB_DATABASE;
GRANT ALL ON $MARIADB_DATABASE.* TO '$MARIADB_USER'@'%' IDENTIFIED BY '$MARIADB_PASSWORD';
SQL
    mariadb-install-db --user=mysql --skip-test-db --skip-name-resolve --extra-file=/tmp/init.sql > /dev/null
    rm /tmp/init.sql
fi
exec mariadbd --user=mysql --bind-address=0.0.0.0 --skip-name-resolve
