# Dummy trials. Each reserves one CPU and sleeps for half a second.
program: trial.py
method: random
metric: {name: loss, goal: minimize}
run_cap: 40
parameters:
  lr: {min: 0.0, max: 1.0}
# Each sweep requests twice as many CPUs as the cluster has, so that its queue still has pending trials when several end at once.
troupe: {concurrency: 16, cpus: 1}
