#!/bin/sh
#SBATCH -a 0,3,7-8
#SBATCH --output=logs/%x_%A_%3a.out
#SBATCH --error=logs/%x_%A_%3a.err
#SBATCH --export=ALL,DATASET=cifar

srun ./report "$DATASET"
echo "$SLURM_ARRAY_TASK_ID" > "result_$SLURM_ARRAY_TASK_ID.txt"
