# mypy: disable-error-code="import-not-found, used-before-def, has-type"
"""The settings of `wagtail start`, with PostgreSQL."""

from blog.settings.base import *

SECRET_KEY = "an example key, which is only fit for tests"
ALLOWED_HOSTS = ["localhost"]
DATABASES = {
    "default": {
        "ENGINE": "django.db.backends.postgresql",
        "HOST": "db",
        "NAME": "wagtail",
        "USER": "postgres",
        "PASSWORD": "example-db-password",
    }
}
MIDDLEWARE = ["whitenoise.middleware.WhiteNoiseMiddleware", *MIDDLEWARE]
WHITENOISE_USE_FINDERS = True
WAGTAIL_ENABLE_UPDATE_CHECK = False
WAGTAIL_GRAVATAR_PROVIDER_URL = None
LOGGING = {
    "version": 1,
    "disable_existing_loggers": False,
    "handlers": {"stderr": {"class": "logging.StreamHandler"}},
    "root": {"handlers": ["stderr"], "level": "ERROR"},
}
