# Each trial is a short run on one CPU. Trials in the worse half are stopped after 6 steps.
command: [troupe, train, finetune.yaml, steps=12, evaluate_every=6, checkpoint_every=12, parallel.ranks=1, "${args}"]
method: grid
metric: {name: val_loss, goal: minimize}
parameters:
  optimizer.lr: {values: [2.0e-3, 3.0e-4]}
  lora.rank: {values: [16, 4]}
troupe:
  stopping: {type: asha, min: 6, max: 12, eta: 2}
