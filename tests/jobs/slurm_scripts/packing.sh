#!/bin/bash
#SBATCH --job-name=packing
#SBATCH --ntasks=4
#SBATCH --mem-per-cpu=100M

./report script
# Each step waits until four have started, so they must run at the same time.
for i in 1 2 3 4 5 6; do
  srun -N1 -n1 --exact bash -c "touch started.$i; until [ \$(ls started.* | wc -l) -ge 4 ]; do sleep 0.1; done; echo step $i has \$SLURM_CPUS_ON_NODE CPU" &
done
wait
