# mypy: disable-error-code="import-not-found, import-untyped"
"""The tracker as an application for gunicorn."""

from roundup.cgi.wsgi_handler import RequestDispatcher

app = RequestDispatcher("/tracker")
