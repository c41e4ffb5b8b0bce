# Dummy trials that only sleep. Six run concurrently, which is more than one node can hold.
program: trial.py
method: random
metric: {name: loss, goal: minimize}
run_cap: 200
parameters:
  lr: {min: 0.0, max: 1.0}
troupe: {concurrency: 6, cpus: 1}
