# troupe sweep run examples/sweep_digits/python.yaml
program: train.py
method: bayes
metric: {name: accuracy, goal: maximize}
run_cap: 20
parameters:
  hidden: {min: 8, max: 64}
  lr: {distribution: log_uniform_values, min: 0.003, max: 3}
  weight_decay: {distribution: log_uniform_values, min: 1e-6, max: 0.1}
  activation: {values: [relu, tanh]}
command: [/usr/bin/python3, "${program}", "${args}"]  # Debian's Python, with python3-numpy
