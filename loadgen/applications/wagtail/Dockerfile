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
RUN python3 -m venv /opt/site && /opt/site/bin/pip install --no-cache-dir wagtail==8.1.1 'psycopg[binary]==3.3.11' gunicorn==27.0.1 whitenoise
ENV PATH=/opt/site/bin:$PATH DJANGO_SETTINGS_MODULE=settings
WORKDIR /site
RUN env -u DJANGO_SETTINGS_MODULE wagtail start blog .
COPY settings.py install.py ./
CMD ["gunicorn", "--bind", "0.0.0.0:8080", "--workers", "2", "--preload", "blog.wsgi"]
