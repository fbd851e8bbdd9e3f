// Package celery has the tests of the Python client's Celery transport, which run real workers against the real agent.
//
// They need a Python with Celery, its extensions, gevent and redis-py in FRAMEWORKS_PYTHON, and redis-server beside it or on the PATH:
// .ci/frameworks installs them and prints that path. It also installs the oldest supported Celery, on which a few tests run again.
// Tests of what the newest Celery no longer allows run only there.
package celery
