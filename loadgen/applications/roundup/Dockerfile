ARG BASE=debian:12

FROM $BASE AS db
RUN apt-get update \
    && DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends postgresql-15 \
    && rm -rf /var/lib/apt/lists/* \
    && pg_dropcluster 15 main \
    && install -d -o postgres -g postgres -m 700 /var/lib/postgresql/data
ENV PATH=/usr/lib/postgresql/15/bin:$PATH PGDATA=/var/lib/postgresql/data
COPY start-db.sh /
STOPSIGNAL SIGINT
CMD ["setpriv", "--reuid=postgres", "--regid=postgres", "--init-groups", "bash", "/start-db.sh"]

FROM $BASE AS app
RUN apt-get update \
    && DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends python3-venv \
    && rm -rf /var/lib/apt/lists/*
RUN python3 -m venv /opt/roundup && /opt/roundup/bin/pip install --no-cache-dir roundup==2.6.0 psycopg2-binary==2.9.10 gunicorn==23.0.0
ENV PATH=/opt/roundup/bin:$PATH
RUN roundup-admin -i /tracker install classic postgresql \
    database=/data/db,tracker_web=http://localhost:8080/,mail_domain=example.test,mail_host=localhost,mail_debug=/dev/null,rdbms_host=db,rdbms_name=roundup,rdbms_user=postgres,rdbms_password=example-db-password
COPY install.sh wsgi.py /
CMD ["gunicorn", "--bind", "0.0.0.0:8080", "--workers", "2", "wsgi:app"]
