#!/bin/bash -l
#SBATCH -J "open mp"
#SBATCH -A physics -p main
#SBATCH -N1 -n 1 -c2
#SBATCH --mem 1G
#SBATCH -t 0-00:05
#SBATCH -o threads.%j.out
#SBATCH -e threads.%j.err

export OMP_NUM_THREADS=$SLURM_CPUS_PER_TASK
echo "partition $SLURM_JOB_PARTITION"
srun --cpus-per-task="$SLURM_CPUS_PER_TASK" --cpu-bind=none sh -c 'echo "$OMP_NUM_THREADS threads"; echo failed >&2'
