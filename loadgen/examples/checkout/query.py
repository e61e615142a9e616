"""Prints the rows of a query on this service's database, for the checks."""

import sqlite3
import sys

for row in sqlite3.connect("/data/data.db").execute(sys.argv[1]):
    print(*row)
