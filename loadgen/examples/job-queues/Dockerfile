ARG PYTHON_IMAGE=python:3.11-slim
FROM ${PYTHON_IMAGE}
WORKDIR /queues
COPY requirements.txt .
RUN python -m pip install --no-cache-dir --disable-pip-version-check --requirement requirements.txt
COPY --chown=65534 *.py ./
USER nobody
ENV PYTHONUNBUFFERED=1
ENTRYPOINT ["python", "main.py"]
