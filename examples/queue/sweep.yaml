# Dummy trials. Each reserves one CPU and sleeps for half a second.
program: trial.py
method: random
metric: {name: loss, goal: minimize}
run_cap: 40
parameters:
  lr: {min: 0.0, max: 1.0}
troupe: {concurrency: 8, cpus: 1}
