# troupe sweep run examples/sweep_digits/scikit.yaml
program: scikit.py
method: bayes
metric: {name: accuracy, goal: maximize}
run_cap: 20
early_terminate: {type: hyperband, min_iter: 3}
parameters:
  hidden: {min: 8, max: 64}
  lr: {distribution: log_uniform_values, min: 0.0003, max: 0.3}
  activation: {values: [relu, tanh]}
command: [/usr/bin/python3, "${program}", "${args}"]  # Debian's Python, with python3-sklearn
