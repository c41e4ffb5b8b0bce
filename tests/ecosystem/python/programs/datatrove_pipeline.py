"""datatrove's executor for Ray writes the files that its local executor writes."""

import json
from pathlib import Path

import ray
from datatrove.executor import LocalPipelineExecutor, RayPipelineExecutor
from datatrove.pipeline.filters import LambdaFilter
from datatrove.pipeline.readers import JsonlReader
from datatrove.pipeline.writers import JsonlWriter


def run(executor, name, **options):
    pipeline = [
        JsonlReader("input"),
        LambdaFilter(lambda document: "7" in document.text),
        JsonlWriter(name, compression=None),
    ]
    executor(pipeline, tasks=4, logging_dir=f"logs/{name}", **options).run()
    return {path.name: path.read_text() for path in Path(name).iterdir()}


Path("input").mkdir()
for part in range(4):
    Path(f"input/{part}.jsonl").write_text(
        "".join(
            json.dumps({"id": f"{part}/{line}", "text": str(line * (part + 1))}) + "\n" for line in range(200)
        )
    )
expected = run(LocalPipelineExecutor, "serial", workers=1)
ray.init()
assert (
    len(expected) == 4
    and run(RayPipelineExecutor, "distributed", cpus_per_task=2, mem_per_cpu_gb=0.01) == expected
)
print("equal")
