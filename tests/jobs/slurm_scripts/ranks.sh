#!/bin/bash
#SBATCH --nodes=2
#SBATCH --ntasks-per-node=2
#SBATCH --mem-per-cpu=100
#SBATCH --time=0:10:0

export WORLD_SIZE=$((SLURM_NNODES * SLURM_NTASKS_PER_NODE))
./report script
srun --output=rank-%j-%t.out bash -c './report "world of $WORLD_SIZE"'
srun --distribution=cyclic ./report cyclic
srun -n 3 ./report three
echo input | srun -l cat
