# troupe sweep run examples/sweep_digits/sweep.yaml
program: build/release/bin/sweep_digits
method: random
metric: {name: accuracy, goal: maximize}
run_cap: 200
parameters:
  layers: {min: 1, max: 3}
  width: {min: 8, max: 64}
  rate: {distribution: log_uniform_values, min: 0.001, max: 1}  # learning rate
  momentum: {min: 0.0, max: 0.95}
  batch: {values: [8, 16, 32, 64]}  # batch size
troupe:
  functions: true  # each trial is a function call inside the program
  stopping: {type: asha, min: 4, max: 81, eta: 4}
  seed: 1
