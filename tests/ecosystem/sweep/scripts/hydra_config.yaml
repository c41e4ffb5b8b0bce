optimizer:
  lr: 0.01
  name: adam
fraction: 0.5
shuffle: true
layers: [8]
