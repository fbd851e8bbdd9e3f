// Package django has the tests of the Python client's backend for Django Tasks, which run against the real agent.
//
// They need a Python with Django 6 and psycopg in FRAMEWORKS_PYTHON: .ci/frameworks installs one and prints its path.
package django
