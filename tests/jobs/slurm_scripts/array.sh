#!/bin/bash
#SBATCH --job-name=sweep
#SBATCH --array=1-9:4%2
#SBATCH --time=5
#SBATCH --mem=300

./report "sample $(seq 11 20 | sed -n "${SLURM_ARRAY_TASK_ID}p")"
