ARG BASE=debian:12
FROM $BASE
RUN apt-get update \
    && DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends python3-venv sqlite3 \
    && rm -rf /var/lib/apt/lists/*
RUN python3 -m venv /opt/trac && /opt/trac/bin/pip install --no-cache-dir Trac==1.6 Jinja2==3.1.6 gunicorn==23.0.0
ENV PATH=/opt/trac/bin:$PATH TRAC_ENV=/data
# A new volume starts as a copy of this folder. The database is /data/db/trac.db.
RUN trac-admin /data initenv Example sqlite:db/trac.db > /dev/null \
    && trac-admin /data permission add anonymous TICKET_CREATE TICKET_MODIFY WIKI_CREATE WIKI_MODIFY \
    && trac-admin /data config set logging log_type stderr \
    && trac-admin /data config set logging log_level WARNING
CMD ["gunicorn", "--bind", "0.0.0.0:8080", "--threads", "4", "trac.web.main:dispatch_request"]
