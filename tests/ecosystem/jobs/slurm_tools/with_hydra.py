"""A Hydra application for the launcher `submitit_slurm`."""

import os
from pathlib import Path

import hydra


@hydra.main(version_base=None)
def main(config):
    Path(f"result-{config.rate}").write_text(
        f"{config.rate * 2} in task {os.environ['SLURM_ARRAY_TASK_ID']} with {os.environ['SLURM_CPUS_PER_TASK']} CPUs\n"
    )


if __name__ == "__main__":
    main()
