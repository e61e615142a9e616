ARG BASE=debian:12

FROM $BASE AS db
RUN apt-get update \
    && DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends mariadb-server \
    && rm -rf /var/lib/apt/lists/* /var/lib/mysql/*
COPY start-db.sh /
CMD ["sh", "/start-db.sh"]

FROM $BASE AS app
RUN apt-get update \
    && DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends apache2 libapache2-mod-php wordpress wordpress-theme-twentytwentythree \
    && rm -rf /var/lib/apt/lists/* \
    && printf '%s\n' 'ServerName localhost' 'DocumentRoot /usr/share/wordpress' > /etc/apache2/sites-available/000-default.conf \
    && ln -sf /dev/stderr /var/log/apache2/error.log \
    && a2disconf other-vhosts-access-log
COPY start-apache.sh install.php /
COPY wp-config.php /usr/share/wordpress/
CMD ["sh", "/start-apache.sh"]
