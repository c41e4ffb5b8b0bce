# troupe sweep run examples/sweep_digits/pbt.yaml
program: build/release/bin/pbt_digits
method: random
metric: {name: loss, goal: minimize}
parameters:
  lr: {distribution: log_uniform_values, min: 0.0001, max: 1}
  momentum: {min: 0.0, max: 0.95}
  batch_size: {values: [8, 16, 32, 64]}
troupe:
  functions: true
  pbt: {population_size: 8, perturbation_interval: 1, max_steps: 6}
