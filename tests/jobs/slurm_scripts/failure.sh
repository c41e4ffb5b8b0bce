#!/usr/bin/env bash
#SBATCH --nodes 2 --exclusive
#SBATCH --no-requeue
#SBATCH --open-mode=append
#SBATCH --output=failure.log
#SBATCH --signal=B:USR1@598
#SBATCH --time=10

trap 'echo "saving a checkpoint"; saved=1' USR1
srun --ntasks=4 bash -c 'echo "task $SLURM_PROCID"; exit $SLURM_PROCID'
status=$?
echo "$SLURM_JOB_CPUS_PER_NODE CPUs, status $status"
until [ -n "$saved" ]; do sleep 0.1; done
exit "$status"
