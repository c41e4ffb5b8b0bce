"""Scales a cluster of two jobs up, computes on it, and scales it down."""

import json
import os

from dask.distributed import Client
from dask_jobqueue import SLURMCluster

options = {"host": "127.0.0.1", "dashboard_address": None}
with (
    SLURMCluster(
        cores=1,
        memory="900MB",
        queue="main",
        walltime="00:10:00",
        log_directory="logs",
        scheduler_options=options,
    ) as cluster,
    Client(cluster) as client,
):
    cluster.scale(jobs=2)
    client.wait_for_workers(2, timeout=300)
    jobs = client.run(os.getenv, "SLURM_JOB_ID").values()
    print(json.dumps({"sum": sum(client.gather(client.map(abs, range(-50, 50)))), "jobs": sorted(jobs)}))
