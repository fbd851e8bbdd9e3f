"""The Python relay from the manual of 1.2.0, which apps have copied."""

import os
import time

import psycopg2

from fairlead_client import FairleadError, publish

database = psycopg2.connect(os.environ["DATABASE_URL"])
while True:
    with database, database.cursor() as sql:  # one transaction
        sql.execute("select id, queue, tenant, payload::text, options from outbox where due <= now() order by due limit 100 for update skip locked")
        rows = sql.fetchall()
        for id, queue, tenant, payload, options in rows:
            try:
                publish(queue, payload, **{"key": tenant, "id": id, "content_type": "application/json", **options})
                sql.execute("delete from outbox where id = %s", [id])
            except (FairleadError, TypeError, ValueError) as error:  # must not block the other rows
                print(f"{id} stays in the outbox: {error}", flush=True)
                sql.execute("update outbox set due = now() + interval '10 s' where id = %s", [id])
    if rows:
        print("relayed", flush=True)
    else:
        time.sleep(0.2)
