// Package peers tests "make peers", which measures Fairlead beside BullMQ from Node and beside Celery on Redis from Python.
//
//	make peers                                    the whole table
//	make peers JOBS=2000 ROUNDS=1 ONLY=node       a part of it, quickly
//	make peers BASELINE=/path/to/fairlead         with a column for another agent
//	make peers-handlers RELEASE=commit RABBITMQ=1 handlers that take time, beside a release and RabbitMQ
//
// The script run installs the peers, peers.py alternates the brokers and prints the table, and trial.js and sides.js measure from Node.
// The servers and the Celery trial are those of examples/celery.
//
// The folder handlers holds "make peers-handlers", which README.md describes. Its Go programs are goworker and those in the
// module others. No test starts RabbitMQ or River.
//
// The folder rivals holds "make rivals", which compares fairness and is described in README.md. This package tests only its
// arithmetic and its table, and the guarantees below are those of "make peers".
//
// # Guarantees
//
//   - Each trial has a fresh broker, which listens only on a Unix socket. The brokers take turns within each round.
//   - There is a table only if every job of every trial ran exactly once.
//   - No process and no folder is left, also after a failure, SIGINT or SIGTERM.
//
// # Non-guarantees
//
//   - Figures of different runs cannot be compared. The rows that wait for the disk mean nothing on a file system in memory.
package peers
