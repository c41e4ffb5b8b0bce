#!/bin/bash
#SBATCH --job-name=gpu
#SBATCH --gres=gpu:1
#SBATCH --cpus-per-task=2
#SBATCH --mem=500M
#SBATCH --time=10:00
#SBATCH --chdir=logs
#SBATCH --output=%x-%j.log

../report script
srun ../report task
