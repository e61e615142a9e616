# mypy: disable-error-code="import-not-found"
"""Creates the tables and the administrator."""

import django
from django.contrib.auth import get_user_model
from django.core.management import call_command

django.setup()
call_command("migrate", verbosity=0)
if not get_user_model().objects.exists():
    get_user_model().objects.create_superuser("admin", "admin@example.test", "example-admin-password")
