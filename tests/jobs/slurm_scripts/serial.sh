#!/bin/bash
#SBATCH --job-name=serial        # a short name for the job
#SBATCH --nodes=1                # node count
#SBATCH --ntasks=1               # total number of tasks
#SBATCH --cpus-per-task=1        # cores per task
#SBATCH --mem-per-cpu=200M       # memory per core
#SBATCH --time=00:01:00          # run time limit (HH:MM:SS)
#SBATCH --mail-type=END,FAIL
#SBATCH --mail-user=someone@example.org
##SBATCH --gres=gpu:1

./report script "$@"
echo "a warning" >&2
#SBATCH --nodes=2
