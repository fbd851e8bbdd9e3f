"""Names a job by a seq and one more member. See references_test.go."""

import sys
from functools import partial

from fairlead_client import FairleadError, cancel, job, signal, wait

queue, seq, key, id = sys.argv[1:]
for member in ({"key": key}, {"id": id}):
    for call in (job, partial(wait, timeout=0), partial(signal, name="go"), cancel):
        try:
            found = call(queue, seq=int(seq), **member)
        except ValueError:
            found = False
        except FairleadError as error:
            if error.code != "unknown_job":
                raise
            found = False
        print("found" if found else "refused")
