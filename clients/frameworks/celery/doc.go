// Package celery has the tests of the Python client's Celery transport, which run real workers against the real agent.
//
// They need a Python with Celery, gevent and redis-py in FRAMEWORKS_PYTHON, and redis-server beside it or on the PATH:
// .ci/frameworks installs them and prints that path.
package celery
