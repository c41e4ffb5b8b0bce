#!/bin/bash
#SBATCH --job-name=multinode
#SBATCH --nodes=2
#SBATCH --ntasks-per-node=1
#SBATCH --cpus-per-task=2
#SBATCH --output=%x-%j.out

set -euo pipefail
nodes=($(scontrol show hostnames "$SLURM_JOB_NODELIST"))
export MASTER_ADDR=${nodes[0]}
export MASTER_PORT=$((10000 + SLURM_JOB_ID % 10000))
[ "$MASTER_ADDR" = "$SLURMD_NODENAME" ]
srun --nodes=1 --ntasks=1 -w "${nodes[1]}" ./report "second node"
srun --wait=60 --kill-on-bad-exit=1 --jobid "$SLURM_JOB_ID" bash -c \
  './report "--nnodes $SLURM_NNODES --node_rank $SLURM_PROCID ${MASTER_PORT:+with a port} ${NODE_RANK-}"'
