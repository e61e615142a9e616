# mypy: disable-error-code="import-not-found"
"""Creates the tables, a country to ship to, and a book with a large stock."""

import django
from django.apps import apps
from django.core.management import call_command

django.setup()
call_command("migrate", verbosity=0)
if not apps.get_model("catalogue.Product").objects.exists():
    apps.get_model("address.Country").objects.create(iso_3166_1_a2="GB", printable_name="United Kingdom", is_shipping_country=True)
    books = apps.get_model("catalogue.ProductClass").objects.create(name="Books")
    book = apps.get_model("catalogue.Product").objects.create(title="Book", product_class=books)
    partner = apps.get_model("partner.Partner").objects.create(name="Warehouse")
    book.stockrecords.create(partner=partner, partner_sku="book", price=12, num_in_stock=1_000_000)
